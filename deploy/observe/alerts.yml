# Alerts for Prometheus. docs/operate.md says what each means and what to do.
groups:
  - name: kvorum
    rules:
      - alert: ShardWithoutLeader
        expr: sum by (shard) (kvorum_leader) < 1
        for: 10s
      - alert: RequestsFail
        expr: >
          sum by (shard, kind) (rate(kvorum_shard_requests_total{result="failed"}[1m]))
          / sum by (shard, kind) (rate(kvorum_shard_requests_total[1m])) >= 0.05
        for: 1m
      - alert: WritesWaitForCommit
        expr: kvorum_commit_wait_seconds >= 5
      - alert: FollowerLags
        expr: kvorum_voter_lag_seconds >= 10
        for: 1m
      - alert: CopyStartsAgain
        expr: kvorum_follower_copies >= 3
      - alert: LinkBroken
        expr: kvorum_relayed_nodes > 0
        for: 1m
      - alert: BackupFailed
        expr: max(kvorum_backup_timestamp_seconds{result="failed"}) > max(kvorum_backup_timestamp_seconds{result="ok"})
      # The nodes forget the last backup if they all restart at once, but Prometheus does not.
      - alert: BackupIsOld
        expr: time() - max(max_over_time(kvorum_backup_timestamp_seconds{result="ok"}[30d]) > 0) > 48 * 3600
      - alert: NodeDown
        expr: up == 0
        for: 1m
      - alert: NodeNotReady
        expr: kvorum_server_ready == 0
        for: 1m
      - alert: DiskWriteFailed
        expr: max by (node) (kvorum_disk_state) == 1
      - alert: DiskHangs
        expr: max by (node) (kvorum_disk_state) == 2
      # Needs node_exporter on the machines of the nodes.
      - alert: DiskAlmostFull
        expr: node_filesystem_avail_bytes{fstype!~"tmpfs|overlay"} / node_filesystem_size_bytes < 0.15
        for: 5m
      - alert: MemoryAlmostFull
        expr: sum by (node) (kvorum_memory_bytes{part="data"}) / max by (node) (kvorum_memory_quota_bytes) > 0.8
        for: 1m
      - alert: LeaderChangesOften
        expr: changes(kvorum_raft_term[10m]) > 3
      - alert: WritesRefused
        expr: rate(kvorum_writes_refused_total[1m]) > 0
        for: 1m
      - alert: DiskSlow
        expr: histogram_quantile(0.99, sum by (le, node) (rate(kvorum_log_write_seconds_bucket[5m]))) > 0.1
        for: 5m
      - alert: ConnectionsAlmostUsedUp
        expr: kvorum_client_connections > 0.9 * kvorum_client_connections_limit
        for: 1m
      - alert: RaftRepaired
        expr: increase(kvorum_raft_repairs_total[1h]) > 0
      - alert: CertificateExpires
        expr: kvorum_certificate_remaining_seconds < 7 * 24 * 3600
      - alert: LogLinesDropped
        expr: rate(kvorum_log_dropped_lines_total[5m]) > 0
      - alert: RequestsFailAtHAProxy
        expr: >
          sum(rate(haproxy_frontend_http_responses_total{proxy="api",code="5xx"}[1m]))
          / sum(rate(haproxy_frontend_http_responses_total{proxy="api"}[1m])) >= 0.05
        for: 1m
      - alert: HAProxyOutOfStep
        expr: kvorum_haproxy_in_step == 0
        for: 1m

# Tests of the rules that judge symptoms: promtool test rules deploy/observe/alerts_test.yml
rule_files: [alerts.yml]
tests:
  - name: a minority of one shard's writes fails, while many reads succeed
    input_series:
      - {series: 'kvorum_shard_requests_total{shard="1",kind="write",result="failed"}', values: 0+6x20}
      - {series: 'kvorum_shard_requests_total{shard="1",kind="write",result="ok"}', values: 0+94x20}
      - {series: 'kvorum_shard_requests_total{shard="1",kind="read",result="failed"}', values: 0+6x20}
      - {series: 'kvorum_shard_requests_total{shard="1",kind="read",result="ok"}', values: 0+9000x20}
    interval: 15s
    alert_rule_test:
      - {eval_time: 4m, alertname: RequestsFail, exp_alerts: [{exp_labels: {shard: "1", kind: write}}]}
  - name: replication and links
    input_series:
      - {series: kvorum_commit_wait_seconds, values: 1 1 1 6 6 6}
      - {series: kvorum_voter_lag_seconds, values: 30 1 1 30 30 30}
      - {series: kvorum_follower_copies, values: 2 2 2 3 3 3}
      - {series: kvorum_relayed_nodes, values: 1 0 0 1 1 1}
    interval: 1m
    alert_rule_test:
      - {eval_time: 2m, alertname: WritesWaitForCommit}
      - {eval_time: 5m, alertname: WritesWaitForCommit, exp_alerts: [{}]}
      - {eval_time: 1m, alertname: FollowerLags}
      - {eval_time: 5m, alertname: FollowerLags, exp_alerts: [{}]}
      - {eval_time: 2m, alertname: CopyStartsAgain}
      - {eval_time: 5m, alertname: CopyStartsAgain, exp_alerts: [{}]}
      - {eval_time: 1m, alertname: LinkBroken}
      - {eval_time: 5m, alertname: LinkBroken, exp_alerts: [{}]}
  - name: HAProxy refuses requests that no node sees
    input_series:
      - {series: 'haproxy_frontend_http_responses_total{proxy="api",code="2xx"}', values: 0+90x40}
      - {series: 'haproxy_frontend_http_responses_total{proxy="api",code="5xx"}', values: 0x19 10+10x20}
    interval: 15s
    alert_rule_test:
      - {eval_time: 4m, alertname: RequestsFailAtHAProxy}
      - {eval_time: 8m, alertname: RequestsFailAtHAProxy, exp_alerts: [{}]}
  - name: a backup fails at one node, and the next one succeeds at another node
    input_series:
      - {series: 'kvorum_backup_timestamp_seconds{instance="a",result="failed"}', values: 0 60 60}
      - {series: 'kvorum_backup_timestamp_seconds{instance="b",result="ok"}', values: 0 0 120}
    interval: 1m
    alert_rule_test:
      - {eval_time: 0m, alertname: BackupFailed}
      - {eval_time: 1m, alertname: BackupFailed, exp_alerts: [{}]}
      - {eval_time: 2m, alertname: BackupFailed}
  - name: the node forgets its only backup when it restarts
    input_series:
      - {series: 'kvorum_backup_timestamp_seconds{result="ok"}', values: 60 0x50}
    interval: 1h
    alert_rule_test:
      - {eval_time: 47h, alertname: BackupIsOld}
      - {eval_time: 49h, alertname: BackupIsOld, exp_alerts: [{}]}

# The whole deployment on one machine: HAProxy in front, three nodes with replicas of all shards, and the router that tells
# HAProxy where shards and leaders are.
#   docker compose up -d        (docker-compose up -d works too; if no image registry is reachable, run "make images" first)
#   curl -X PUT -d Ada 127.0.0.1:8080/v1/kv/user:a
# --profile grow adds three nodes. Replicas move to them, and HAProxy uses them without a reload.
# --profile observe adds Prometheus (KVORUM_PROMETHEUS_PORT 9090) and Grafana (KVORUM_GRAFANA_PORT 3000).
# Settings, by the environment or .env: KVORUM_PORT (8080, the API), KVORUM_ALLOWED_HOSTS, KVORUM_OPS_PORT (8404: /metrics, /stats, /healthz),
# KVORUM_IMAGE, HAPROXY_IMAGE, KVORUM_ANONYMOUS (write: what clients without a token may do), KVORUM_SLOT_FUNCTION (of a new cluster).
# All ports are on loopback only; nothing else is published.

x-confined: &confined
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  logging:
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

x-hardened: &hardened
  <<: *confined
  networks: [cluster]
  restart: unless-stopped

x-kvorum: &kvorum
  <<: *hardened
  image: "${KVORUM_IMAGE:-kvorum/kvorum:local}"
  # The image is in no registry. Without this line, docker compose v2 tries to pull it before the service n1 builds it.
  # The value "build" would rebuild at every `up`, and restart all nodes after each change of the sources. To rebuild,
  # run `up -d --build`.
  pull_policy: never
  user: "65532:65532"
  pids_limit: 512

x-node: &node
  <<: *kvorum
  # The command is the same for founding nodes and for nodes that join later. A node's name is its hostname.
  command: [serve, --join, "n1:7080,n2:7080,n3:7080"]
  environment:
    KVORUM_DATA: /data
    # The first node that starts makes the cluster's secret. Commands in these containers use it, too:
    #   docker compose exec n1 /kvorum cluster status
    KVORUM_SECRET_FILE: &secret /secret/cluster
    KVORUM_CREATE_SECRET: "true"
    # Everybody who reaches the published port may read and write keys. To administer the cluster, a token is needed.
    KVORUM_ANONYMOUS: &anonymous "${KVORUM_ANONYMOUS:-write}"
    # HAProxy and the nodes use plain HTTP on the containers' private network. Metrics are public so that Prometheus can
    # read them; HAProxy does not forward requests for them.
    KVORUM_PLAIN_HTTP: "true"
    KVORUM_PUBLIC: all
    # Applies only to a new cluster. With "hash", keys that have the same last byte are spread over the shards from the start.
    KVORUM_SLOT_FUNCTION: "${KVORUM_SLOT_FUNCTION:-last-byte}"
    KVORUM_LISTEN: "0.0.0.0:8080"
    KVORUM_PEER_LISTEN: "0.0.0.0:7080"
    # Protects against DNS rebinding, where a web page points its own host name at the published port. HAProxy forwards
    # the Host header, and nodes accept only IP addresses, names without a dot, and the names that are listed here, as in
    # KVORUM_ALLOWED_HOSTS=kv.example.org.
    KVORUM_ALLOWED_HOSTS: "${KVORUM_ALLOWED_HOSTS:-localhost}"
  # The name "nodes" resolves to all nodes. HAProxy uses it until the router has filled in the backends.
  networks: {cluster: {aliases: [nodes]}}
  # This only sets the start order, because the service n1 builds the image that all nodes use.
  depends_on: [n1]
  # A node divides this memory automatically. Over a quarter is for data; when that is full, puts get 507, while deletes
  # and reads still work. The rest is for requests, the log and the garbage collector. There is no CPU limit, because
  # Docker refuses a limit above the machine's number of CPUs.
  mem_limit: 1536m
  # A node takes 10 s at most to hand over its leadership and finish its requests.
  stop_grace_period: 15s
  # Check only every 30 s, because each check starts a process, which costs 50 ms of CPU. Routing does not depend on this
  # check: HAProxy has its own, cheaper checks.
  healthcheck: &healthcheck
    test: ["CMD", "/kvorum", "health", "http://127.0.0.1:8080/v1/health/ready"]
    interval: 30s
    timeout: 3s
    retries: 3
    start_period: 10s

services:
  haproxy:
    <<: *hardened
    image: "${HAPROXY_IMAGE:-haproxy:3.0-alpine}"
    user: "99:99"
    environment:
      KVORUM_LB_API: "0.0.0.0:8080"
      KVORUM_LB_OPS: "0.0.0.0:8404"
      # With the default, `down` would wait 20 s for a single idle client. Most requests in flight finish within 3 s. A
      # request that is still waiting for an election then ends without a reply, so its outcome is unknown.
      KVORUM_LB_HARD_STOP: 3s
    ports:
      - "127.0.0.1:${KVORUM_PORT:-8080}:8080"
      - "127.0.0.1:${KVORUM_OPS_PORT:-8404}:8404"
    volumes:
      - ./haproxy:/usr/local/etc/haproxy:ro
      - haproxy:/var/lib/haproxy # the admin socket
    mem_limit: 512m
    pids_limit: 512
    stop_grace_period: 10s # above KVORUM_LB_HARD_STOP
    healthcheck:
      test: ["CMD", "wget", "-q", "-O", "/dev/null", "http://127.0.0.1:8404/healthz"]
      interval: 30s
      timeout: 3s
      retries: 3

  router:
    <<: *kvorum
    command: [router, --seeds, "n1:7080,n2:7080,n3:7080"]
    # The user of HAProxy's image: they share the directory with the admin socket.
    user: "99:99"
    depends_on: [n1, haproxy]
    environment:
      KVORUM_LISTEN: "0.0.0.0:8080"
      KVORUM_ALLOWED_HOSTS: "${KVORUM_ALLOWED_HOSTS:-localhost}"
      KVORUM_HAPROXY_SOCKET: /var/lib/haproxy/admin.sock
      KVORUM_SECRET_FILE: *secret
      KVORUM_ANONYMOUS: *anonymous
      KVORUM_PLAIN_HTTP: "true"
      KVORUM_PUBLIC: all
    group_add: ["65532"] # the group that may read the secret
    volumes: ["haproxy:/var/lib/haproxy", "secret:/secret:ro"]
    mem_limit: 512m
    stop_grace_period: 15s
    healthcheck: *healthcheck

  n1:
    <<: *node
    build:
      context: .
      args:
        VERSION: "${KVORUM_VERSION:-devel}"
        REVISION: "${KVORUM_REVISION:-}"  # by default the commit that the clone is at
    depends_on: []
    hostname: n1
    volumes: ["n1:/data", "secret:/secret"]
  n2: {<<: *node, hostname: n2, volumes: ["n2:/data", "secret:/secret"]}
  n3: {<<: *node, hostname: n3, volumes: ["n3:/data", "secret:/secret"]}

  # Creates the cluster and exits. At each later `up` it finds the existing cluster and changes nothing, even if a node
  # has lost its volume.
  init:
    <<: *confined
    image: "${KVORUM_IMAGE:-kvorum/kvorum:local}"
    pull_policy: never
    user: "65532:65532"
    command: [cluster, init, --timeout, 1m]
    network_mode: "service:n1" # without TLS, the token is sent only on loopback
    restart: on-failure
    depends_on: [n1, n2, n3]
    environment:
      KVORUM_SECRET_FILE: *secret
    volumes: ["secret:/secret:ro"]
    mem_limit: 128m

  # docker compose --profile grow up -d
  n4: {<<: *node, hostname: n4, volumes: ["n4:/data", "secret:/secret"], profiles: [grow]}
  n5: {<<: *node, hostname: n5, volumes: ["n5:/data", "secret:/secret"], profiles: [grow]}
  n6: {<<: *node, hostname: n6, volumes: ["n6:/data", "secret:/secret"], profiles: [grow]}

  # docker compose --profile observe up -d: graphs at http://127.0.0.1:3000 (no login; whoever is on this machine may look).
  prometheus:
    <<: *hardened
    profiles: [observe]
    image: "${PROMETHEUS_IMAGE:-prom/prometheus:v3.5.0}"
    user: "65534:65534"
    command: ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus", "--storage.tsdb.retention.time=7d"]
    ports: ["127.0.0.1:${KVORUM_PROMETHEUS_PORT:-9090}:9090"]
    volumes:
      - ./deploy/observe/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./deploy/observe/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus
    mem_limit: 512m
    pids_limit: 512
  grafana:
    <<: *hardened
    profiles: [observe]
    image: "${GRAFANA_IMAGE:-grafana/grafana:12.0.2}"
    user: "472:0"
    depends_on: [prometheus]
    environment:
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_ANALYTICS_CHECK_FOR_UPDATES: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /etc/grafana/kvorum/kvorum.json
    ports: ["127.0.0.1:${KVORUM_GRAFANA_PORT:-3000}:3000"]
    volumes:
      - ./deploy/observe/datasource.yml:/etc/grafana/provisioning/datasources/kvorum.yml:ro
      - ./deploy/observe/dashboards.yml:/etc/grafana/provisioning/dashboards/kvorum.yml:ro
      - ./deploy/observe/kvorum.json:/etc/grafana/kvorum/kvorum.json:ro
      - grafana:/var/lib/grafana
    tmpfs: [/tmp]
    mem_limit: 512m
    pids_limit: 512

networks:
  cluster: {}

volumes:
  secret: {}
  haproxy: {}
  n1: {}
  n2: {}
  n3: {}
  n4: {}
  n5: {}
  n6: {}
  prometheus: {}
  grafana: {}

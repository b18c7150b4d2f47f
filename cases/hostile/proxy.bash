# As docker-compose.yml: three nodes with three shards and a router, behind HAProxy with the
# project's configuration. Sourced by the cases, not run. Sets front (host:port of HAProxy) and admin.
. "$(dirname "${BASH_SOURCE[0]}")/shard.bash"
command -v haproxy >/dev/null || { echo "no haproxy"; exit 2; }
ulimit -n "$(ulimit -Hn)"
shards=3; secure; shard
front=127.0.0.1:$(free)
KVORUM_LB_API=$front KVORUM_LB_OPS=127.0.0.1:$(free) KVORUM_LB_SOCKET=$T/admin.sock KVORUM_LB_NODE=127.0.0.1:${api[0]} \
	haproxy -db -f "$here/../../haproxy/haproxy.cfg" >"$T/haproxy.log" 2>&1 &
others+=($!); disown $!
router --haproxy-socket "$T/admin.sock"

routes() { # HAProxy serves, and has been told where the nodes are
	serves ${front#*:} && grep -q '"backend":"writes"' "$T/haproxy.log" && grep -q '"backend":"reads"' "$T/haproxy.log"
}
within 30 routes || cannot "HAProxy does not reach the nodes"

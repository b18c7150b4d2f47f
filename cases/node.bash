# For cases with one node. The command line reaches it without flags; $p is its process.
K=${KVORUM:-kvorum}; command -v "$K" >/dev/null || { echo "no kvorum: set KVORUM"; exit 2; }; exec 2>/dev/null
T=$(mktemp -d); say() { echo "$(basename "$0" .sh): $*"; }
end() { [ -n "$p" ] && kill -9 $p; wait; rm -rf "$T"; }; trap end EXIT
api=$((20000 + RANDOM % 6000 * 2)); peer=$((api + 1)); export KVORUM_ENDPOINT=127.0.0.1:$api

# start_node FLAG... returns when the key k has the value 0.
start_node() {
	"$K" serve --cluster case --shards 1 --name a "$@" \
		--listen 127.0.0.1:$api --peer-listen 127.0.0.1:$peer --data "$T/a" >"$T/log" 2>&1 & p=$!
	for _ in $(seq 60); do "$K" put k 0 >/dev/null && break; sleep 0.5; done
	[ "$("$K" get k)" = 0 ] || { say "no node"; exit 2; }
}

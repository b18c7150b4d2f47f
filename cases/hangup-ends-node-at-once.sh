#!/bin/bash
# SIGHUP: a log rotation that says so to every daemon, or the end of the session that a node was started in. The node must
# go on, or end as it does on SIGTERM; not drop what it is doing.
# Right: 0. Wrong: 1.
K=${KVORUM:-kvorum}; command -v "$K" >/dev/null || { echo "no kvorum: set KVORUM"; exit 2; }; exec 2>/dev/null
T=$(mktemp -d); say() { echo "hangup-ends-node-at-once: $*"; }
end() { [ -n "$p" ] && kill -9 $p; wait; rm -rf "$T"; }; trap end EXIT
api=$((20000 + RANDOM % 6000 * 2)); peer=$((api + 1)); export KVORUM_ENDPOINT=127.0.0.1:$api
"$K" serve --cluster case --shards 1 --name a \
	--listen 127.0.0.1:$api --peer-listen 127.0.0.1:$peer --data "$T/a" >"$T/log" 2>&1 & p=$!
for _ in $(seq 60); do "$K" put k 0 >/dev/null && break; sleep 0.5; done
[ "$("$K" get k)" = 0 ] || { say "no node"; exit 2; }
kill -HUP $p; sleep 0.3; "$K" get k --attempts 1 >/dev/null; served=$?; for _ in $(seq 50); do kill -0 $p || break; sleep 0.1; done
if kill -0 $p; then "$K" get k >/dev/null && { say "the node goes on"; exit 0; }; say "the node lives and does not serve"; exit 1; fi
wait $p; rc=$?; [ $rc = 0 ] && [ $served = 0 ] && { say "the node ended in good order"; exit 0; }
say "the node was gone at once: exit status $rc (129 is SIGHUP)"; exit 1

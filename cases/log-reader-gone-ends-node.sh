#!/bin/bash
# The program that reads a node's log ends (a restarted log collector, a pipe into head). The node must live on.
# Right: 0. Wrong: 1.
K=${KVORUM:-kvorum}; command -v "$K" >/dev/null || { echo "no kvorum: set KVORUM"; exit 2; }; exec 2>/dev/null
T=$(mktemp -d); say() { echo "log-reader-gone-ends-node: $*"; }
end() { [ -n "$p" ] && kill -9 $p 2>/dev/null; wait 2>/dev/null; rm -rf "$T"; }; trap end EXIT
free() { local p; while :; do p=$((20000 + RANDOM % 12000)); (exec 3<>/dev/tcp/127.0.0.1/$p) 2>/dev/null || { echo $p; return; }; done; }
api=$(free); peer=$(free); mkfifo "$T/log"; exec {fd}<>"$T/log"
"$K" serve --cluster case --shards 1 --name a \
	--listen 127.0.0.1:$api --peer-listen 127.0.0.1:$peer --data "$T/a" {fd}>&- >"$T/log" 2>&1 & p=$!
for _ in $(seq 60); do curl -fs -o /dev/null -X PUT -d 0 "http://127.0.0.1:$api/v1/kv/k" && break; sleep 0.5; done
curl -fs -o /dev/null "http://127.0.0.1:$api/v1/kv/k" || { say "no node"; exit 2; }
exec {fd}>&- # no reader any more
curl -s -m 5 -o /dev/null -X POST "http://127.0.0.1:$api/v1/cluster/shards/0/snapshot" # and some things to log
kill -TERM $p; wait $p; rc=$? # it says "stopping", and has to stop in good order
[ $rc = 0 ] && { say "the node ended in good order"; exit 0; }
say "writing its log ended the node: exit status $rc (141 is SIGPIPE)"; exit 1

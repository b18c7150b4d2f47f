#!/bin/bash
# kvorum put temperature -5: a script that stores numbers works until one is below zero. It must be stored, or the message
# must say how to (put -- temperature -5).
# Right: 0. Wrong: 1.
K=${KVORUM:-kvorum}; command -v "$K" >/dev/null || { echo "no kvorum: set KVORUM"; exit 2; }; exec 2>/dev/null
T=$(mktemp -d); say() { echo "negative-number-is-a-flag: $*"; }
end() { [ -n "$p" ] && kill -9 $p; wait; rm -rf "$T"; }; trap end EXIT
api=$((20000 + RANDOM % 6000 * 2)); peer=$((api + 1)); export KVORUM_ENDPOINT=127.0.0.1:$api
"$K" serve --cluster case --shards 1 --name a \
	--listen 127.0.0.1:$api --peer-listen 127.0.0.1:$peer --data "$T/a" >"$T/log" 2>&1 & p=$!
for _ in $(seq 60); do "$K" put k 0 >/dev/null && break; sleep 0.5; done
[ "$("$K" get k)" = 0 ] || { say "no node"; exit 2; }
said=$("$K" put temperature -5 2>&1); [ "$("$K" get temperature)" = -5 ] && { say "stored"; exit 0; }
[[ $said == *" -- "* ]] && { say "the message says how"; exit 0; }
say "${said//$'\n'/ }"; exit 1

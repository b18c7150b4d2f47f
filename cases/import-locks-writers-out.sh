#!/bin/bash
# Somebody imports a file, with the command made for it. The import must get to its end, and the writes of others, which
# carry an Idempotency-Key each, must go on. (The store of these keys is small here, so that 6,000 lines do what 240,000 do
# to a shard with the default of 64 MiB.)
# Right: 0. Wrong: 1.
K=${KVORUM:-kvorum}; command -v "$K" >/dev/null || { echo "no kvorum: set KVORUM"; exit 2; }; exec 2>/dev/null
T=$(mktemp -d); say() { echo "import-locks-writers-out: $*"; }
end() { [ -n "$p" ] && kill -9 $p; wait; rm -rf "$T"; }; trap end EXIT
api=$((20000 + RANDOM % 6000 * 2)); peer=$((api + 1)); export KVORUM_ENDPOINT=127.0.0.1:$api
"$K" serve --cluster case --shards 1 --name a --idempotency-bytes 1MiB \
	--listen 127.0.0.1:$api --peer-listen 127.0.0.1:$peer --data "$T/a" >"$T/log" 2>&1 & p=$!
for _ in $(seq 60); do "$K" put k 0 >/dev/null && break; sleep 0.5; done
[ "$("$K" get k)" = 0 ] || { say "no node"; exit 2; }
seq 6000 >"$T/lines"; timeout 40 "$K" import --lines "$T/lines" >/dev/null; import=$?
put=$(curl -s -m 10 -o /dev/null -w '%{http_code}' -X PUT -H 'Idempotency-Key: pay-17' -d paid "http://127.0.0.1:$api/v1/kv/order:17")
[ $import = 0 ] && [ "$put" = 201 ] && { say "all lines are stored, and others can write"; exit 0; }
say "the import $([ $import = 0 ] && echo ended || echo 'stood still'), and another client's write got $put"; exit 1

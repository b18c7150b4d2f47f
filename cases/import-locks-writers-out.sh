#!/bin/bash
# Somebody imports a file, with the command made for it. The import must get to its end, and the writes of others, which
# carry an Idempotency-Key each, must go on. (The store of these keys is small here, so that 6,000 lines do what 240,000 do
# to a shard with the default of 64 MiB.)
# Right: 0. Wrong: 1.
. "$(dirname "$0")/node.bash"
start_node --idempotency-bytes 1MiB
seq 6000 >"$T/lines"; timeout 40 "$K" import --lines "$T/lines" >/dev/null; import=$?
put=$(curl -s -m 10 -o /dev/null -w '%{http_code}' -X PUT -H 'Idempotency-Key: pay-17' -d paid "http://127.0.0.1:$api/v1/kv/order:17")
[ $import = 0 ] && [ "$put" = 201 ] && { say "all lines are stored, and others can write"; exit 0; }
say "the import $([ $import = 0 ] && echo ended || echo 'stood still'), and another client's write got $put"; exit 1

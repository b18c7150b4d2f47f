#!/bin/bash
# The data folder was there before (made with mode 755, as by mkdir and by Docker). No other user of the machine may read values
# in it. Right: 0. Wrong: 1.
K=${KVORUM:-kvorum}; command -v "$K" >/dev/null || { echo "no kvorum: set KVORUM"; exit 2; }; umask 022
T=$(mktemp -d); end() { kill -9 $p 2>/dev/null; wait 2>/dev/null; rm -rf "$T"; }; trap end EXIT; mkdir "$T/a"; a=$((20000 + RANDOM % 6000))
"$K" serve --cluster case --shards 1 --name a --listen 127.0.0.1:$((a + 1)) --peer-listen 127.0.0.1:$a --data "$T/a" >"$T/log" 2>&1 & p=$!; disown $p
for _ in $(seq 40); do curl -fs -o /dev/null -X PUT -d SECRETVALUE http://127.0.0.1:$((a + 1))/v1/kv/k && break; sleep 0.5; done
curl -fs -o /dev/null -X POST http://127.0.0.1:$((a + 1))/v1/cluster/shards/0/snapshot || { echo "no snapshot"; exit 2; }
grep -rq SECRETVALUE "$T/a" || { echo "the value is not in the folder"; exit 2; }
open=$(find "$T/a" \( -type d ! -perm -005 -prune \) -o -type f -perm -004 -print | xargs -r grep -l SECRETVALUE | sed "s#$T/##")
[ -z "$open" ] || { echo "hostile-data-folder-readable: every user may read $open"; exit 1; }

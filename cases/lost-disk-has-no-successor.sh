#!/bin/bash
# A disk is lost, and with it one of three replicas. A node with a new name and an empty folder joins, and the lost one is
# removed, as docs/grow.md says. The shard must then have three replicas again.
# Right: 0. Wrong: 1.
K=${KVORUM:-kvorum}; command -v "$K" >/dev/null || { echo "no kvorum: set KVORUM"; exit 2; }; exec 2>/dev/null
T=$(mktemp -d); pids=(); say() { echo "lost-disk-has-no-successor: $*"; }
end() { kill -9 "${pids[@]}"; wait; rm -rf "$T"; }; trap end EXIT
b=$((20000 + RANDOM % 1500 * 8)); n=(a b c)
members() { local i m=; for i in 0 1 2; do m+=,127.0.0.1:$((b + i)); done; echo ${m:1}; }
up() { "$K" serve --cluster case --shards 1 --join "$(members)" --name ${n[$1]} --listen 127.0.0.1:$((b + 4 + $1)) \
	--peer-listen 127.0.0.1:$((b + $1)) --data "$T/${n[$1]}" >>"$T/log" 2>&1 & pids[$1]=$!; }
whole() { local s=$SECONDS; while [ $((SECONDS - s)) -lt $1 ]; do "$K" cluster status >"$T/status" && return 0; sleep 0.5; done; return 1; }
export KVORUM_ENDPOINT=127.0.0.1:$((b + 4)),127.0.0.1:$((b + 5)),127.0.0.1:$((b + 6))
for i in 0 1 2; do up $i; done; "$K" cluster init >/dev/null; whole 30 || { say "no cluster"; exit 2; }
"$K" put k v >/dev/null; kill -9 ${pids[2]}; wait ${pids[2]}; rm -rf "$T/c"; n[2]=d # the disk of c is gone, d takes its place
up 2
for _ in $(seq 40); do curl -fs -m 2 -o /dev/null http://127.0.0.1:$((b + 6))/v1/kv/k && break; sleep 0.5; done
timeout 40 "$K" cluster remove c >/dev/null
whole 40 && [ "$("$K" get k)" = v ] && { say "three replicas again"; exit 0; }
say "still two replicas after 40 s: $(tail -n 3 "$T/status" | tr -s ' \n' ' ')"; exit 1

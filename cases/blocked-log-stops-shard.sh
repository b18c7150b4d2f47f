#!/bin/bash
# Nobody empties the pipe that the leader logs into (a hanging log collector, a terminal after Ctrl-S). The shard's two
# other replicas are well, so writes must go on within 30 s, and the node must still end when it is told to.
# Right: 0. Wrong: 1.
K=${KVORUM:-kvorum}; command -v "$K" >/dev/null || { echo "no kvorum: set KVORUM"; exit 2; }; exec 2>/dev/null
T=$(mktemp -d); pids=(); say() { echo "blocked-log-stops-shard: $*"; }
end() { kill -9 "${pids[@]}" 2>/dev/null; wait 2>/dev/null; rm -rf "$T"; }; trap end EXIT
free() { local p; while :; do p=$((20000 + RANDOM % 12000)); (exec 3<>/dev/tcp/127.0.0.1/$p) 2>/dev/null || { echo $p; return; }; done; }
n=(a b c); for i in 0 1 2; do peer[i]=$(free); api[i]=$(free); m+="${m:+,}127.0.0.1:${peer[i]}"; done
for i in 0 1 2; do
	mkfifo "$T/${n[i]}.log"; exec {fd}<>"$T/${n[i]}.log" # open at both ends, never read
	"$K" serve --cluster case --shards 1 --join "$m" --name ${n[i]} --listen 127.0.0.1:${api[i]} \
		--peer-listen 127.0.0.1:${peer[i]} --data "$T/${n[i]}" >"$T/${n[i]}.log" 2>&1 & pids[i]=$!
done
export KVORUM_ENDPOINT=127.0.0.1:${api[0]},127.0.0.1:${api[1]},127.0.0.1:${api[2]}
"$K" cluster init >/dev/null
for _ in $(seq 60); do "$K" put k 0 >/dev/null 2>&1 && break; sleep 0.5; done
for i in 0 1 2; do curl -fs -o /dev/null "http://127.0.0.1:${api[i]}/v1/health/leader" && L=$i; done
[ -n "$L" ] || { say "no leader at the start"; exit 2; }
timeout 2 cat /dev/zero >"$T/${n[L]}.log"               # the leader's pipe is full now
F=$(((L + 1) % 3)); G=$(((L + 2) % 3)); kill -9 ${pids[F]}; sleep 3 # something to log about; one follower is well
"$K" serve --cluster case --shards 1 --join "$m" --name ${n[F]} --listen 127.0.0.1:${api[F]} \
	--peer-listen 127.0.0.1:${peer[F]} --data "$T/${n[F]}" >/dev/null 2>&1 & pids[F]=$!
ok=0; s=$SECONDS; while [ $((SECONDS - s)) -lt 30 ]; do
	curl -fs -m 5 -o /dev/null -X PUT -d 1 "http://127.0.0.1:${api[G]}/v1/kv/k" && { ok=1; break; }; sleep 0.5
done
kill -TERM ${pids[L]}; gone=0; for _ in $(seq 120); do kill -0 ${pids[L]} 2>/dev/null || { gone=1; break; }; sleep 0.1; done
[ $ok = 1 ] && [ $gone = 1 ] && { say "writes go on, and the node ends"; exit 0; }
say "writes $([ $ok = 1 ] && echo 'go on' || echo 'stopped for good'), the leader $([ $gone = 1 ] && echo ended || echo 'did not end within 12 s of SIGTERM')"; exit 1

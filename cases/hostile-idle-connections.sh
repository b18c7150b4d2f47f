#!/bin/bash
# A client opens more connections to a node's API port than it may have open files (here 4096) and keeps them: it asks a small
# thing and then nothing. The node must go on to serve others and stay in its shard. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; [ "$(ulimit -Hn)" = unlimited ] || [ "$(ulimit -Hn)" -ge 6000 ] || { echo "needs 6000 open files"; exit 2; }
eval "$(declare -f start | sed '1s/start/start0/')"; start() { (ulimit -n 4096; start0 "$@"; echo ${pids[$1]} >"$T/pid"); pids[$1]=$(cat "$T/pid"); }
shard; ulimit -n "$(ulimit -Hn)"; wrong=0; before=$(rss ${pids[L]})
python3 - ${api[L]} >"$T/said" <<'PY' &
import socket, sys, time
port = int(sys.argv[1]); held = []
for i in range(5000):
    s = socket.create_connection(('127.0.0.1', port), 10); held.append(s)
    try: s.sendall(b'GET /v1/health/live HTTP/1.1\r\nHost: a\r\n\r\n')
    except OSError: pass
print('open', flush=True); time.sleep(60)
PY
others+=($!); disown $!; for _ in $(seq 60); do grep -q open "$T/said" && break; sleep 0.5; done
grep -q open "$T/said" || cannot "the connections were not opened"
echo "memory from $before to $(rss ${pids[L]}) MiB, $(ls /proc/${pids[L]}/fd | wc -l) open files"
c=$(curl -s -m 9 -o /dev/null -w '%{http_code}' http://127.0.0.1:${api[L]}/v1/kv/k); echo "a read at this node: $c"; [ $c = 200 ] || wrong=1
c=$(curl -s -m 9 -o /dev/null -w '%{http_code}' -X PUT -d 1 http://127.0.0.1:${api[F]}/v1/kv/k); echo "a write at another node: $c"; [ $c = 200 ] || wrong=1
curl -s -m 9 -o /dev/null -w 'a snapshot: %{http_code}\n' -X POST http://127.0.0.1:${api[F]}/v1/cluster/shards/0/snapshot
kill -9 ${pids[F]}; sleep 1; start $F; s=$SECONDS; ok=0; while [ $((SECONDS - s)) -lt 20 ]; do curl -fs -m 2 -o /dev/null http://127.0.0.1:${api[F]}/v1/health/ready && { ok=1; break; }; sleep 0.3; done
echo "a follower that starts again is ready within 20 s: $ok"; [ $ok = 1 ] && [ $(alive) = 3 ] || wrong=1
grep -h 'too many open' "$T"/*.log | head -3 | cut -c1-300; exit $wrong

#!/bin/bash
# 3000 connections send 60 KB of tiny headers each and leave out the last line. With the settings of docker-compose.yml (quota
# 256 MiB, GOMEMLIMIT 640 MiB) a node must stay below its 768 MiB, and take a write meanwhile. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; GOMEMLIMIT=640MiB shard --memory-quota 256MiB; ulimit -n "$(ulimit -Hn)"; before=$(rss ${pids[L]})
python3 - ${api[L]} ${pids[L]} <<'PY' || exit
import sys, socket, time, http.client
port, pid = int(sys.argv[1]), sys.argv[2]; held = []; t = time.time()
def rss(): return int(open('/proc/%s/statm' % pid).read().split()[1]) * 4 >> 10
a = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789'; names = [x + y + z for x in a for y in a[:26] for z in a][:10000]
head = ('GET /v1/health/live HTTP/1.1\r\nHost: a\r\n' + ''.join(n + ':\r\n' for n in names)).encode(); print(len(head), 'bytes each')
for i in range(3000):
    s = socket.create_connection(('127.0.0.1', port), 10); held.append(s)
    try: s.sendall(head)
    except OSError: pass
    if i % 1000 == 999: print(i + 1, 'connections after %.0f s:' % (time.time() - t), rss(), 'MiB', flush=True)
    if rss() > 1500: break
time.sleep(5)  # the node may not have read all of it yet
c = http.client.HTTPConnection('127.0.0.1', port, timeout=10)
try: c.request('PUT', '/v1/kv/k', b'1'); answer = c.getresponse().status
except Exception as e: answer = repr(e)
print('a write meanwhile:', answer, 'at', rss(), 'MiB'); sys.exit(answer != 200)
PY
after=$(peak ${pids[L]}); say "from $before to $after MiB"; still_works && [ $after -lt 768 ]

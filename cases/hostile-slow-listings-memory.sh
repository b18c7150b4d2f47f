#!/bin/bash
# 2500 clients ask for a listing of a few large values (control characters, which JSON writes as six) and read nothing. With the
# settings of docker-compose.yml (quota 256 MiB, GOMEMLIMIT 640 MiB) a node must stay below its 768 MiB. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; GOMEMLIMIT=640MiB shard --memory-quota 256MiB; ulimit -n "$(ulimit -Hn)"; before=$(rss ${pids[L]})
python3 - ${api[L]} <<'PY' || exit
import sys, http.client, socket, time
port = int(sys.argv[1]); c = http.client.HTTPConnection('127.0.0.1', port, timeout=30); held = []
for i in range(8): c.request('PUT', '/v1/kv/big%d' % i, b'\x01' * (1 << 20)); r = c.getresponse(); r.read(); r.status == 201 or sys.exit(2)
for i in range(2500):
    s = socket.socket(); s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096); s.connect(('127.0.0.1', port))
    s.sendall(b'GET /v1/kv?prefix=big HTTP/1.1\r\nHost: a\r\n\r\n'); held.append(s)
time.sleep(20); c.close()
try: c.request('PUT', '/v1/kv/k', b'1'); print('a write meanwhile:', (lambda r: (r.status, r.read()[:300]))(c.getresponse()))
except Exception as e: print('a write meanwhile:', repr(e))
PY
after=$(peak ${pids[L]}); say "from $before to $after MiB"; still_works && [ $after -lt 768 ]

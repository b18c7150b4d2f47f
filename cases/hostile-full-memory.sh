#!/bin/bash
# A client writes small new keys until the memory quota (64 MiB) is used up, and goes on. The nodes must live and stay below
# 448 MiB, refuse politely, take deletes, come back after kill -9, and not fill the log of the machine: less than 20 bytes
# for each refused write. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; GOMEMLIMIT=200MiB shard --memory-quota 64MiB; u=127.0.0.1:${api[L]}
python3 - $u <<'PY' || exit
import sys, http.client, json, time, collections
host, port = sys.argv[1].split(':'); c = http.client.HTTPConnection(host, int(port), timeout=30); n = 0; t = time.time(); codes = collections.Counter()
while time.time() - t < 60 and codes[507] + codes[429] < 20000:
    c.request('POST', '/v1/batch', '\n'.join('{"op":"put","key":"%d","value":""}' % (n + i) for i in range(10000))); r = c.getresponse().read(); n += 10000
    for l in r.split(b'\n')[:-2]: codes[json.loads(l)['status']] += 1
print(n, 'keys sent in %.0f s' % (time.time() - t), dict(codes))
if not codes[507]: print('cannot run: the quota was not reached'); sys.exit(2)
PY
size() { stat -c %s "$T"/${n[L]}.log; }; a=$(size)
python3 - $u <<'PY' || exit
import sys, http.client, collections
host, port = sys.argv[1].split(':'); c = http.client.HTTPConnection(host, int(port), timeout=30); codes = collections.Counter()
for i in range(5000): c.request('PUT', '/v1/kv/new%d' % i, b'x' * 2000); r = c.getresponse(); r.read(); codes[r.status] += 1
print('single writes', dict(codes)); sys.exit(not set(codes) <= {201, 429, 507})
PY
b=$(size); echo "log grew by $(((b - a) / 5000)) bytes a refused write"; curl -fs -m 9 -o /dev/null -w 'delete: %{http_code}\n' -X DELETE http://$u/v1/kv/7 || exit 1
for i in 0 1 2; do echo "node ${n[i]}: at most $(peak ${pids[i]}) MiB, disk $(du -sm "$T/${n[i]}" | cut -f1) MiB"; done; high=$(peak ${pids[L]}); live=$(alive)
kill -9 "${pids[@]}"; sleep 1; for i in 0 1 2; do GOMEMLIMIT=200MiB start $i --memory-quota 64MiB; done; s=$SECONDS
ok=0; while [ $((SECONDS - s)) -lt 60 ]; do curl -fs -m 5 -o /dev/null http://127.0.0.1:${api[L]}/v1/kv/9 && { ok=1; break; }; sleep 0.3; done; echo "reads again after $((SECONDS - s)) s: $ok; memory at most $(peak ${pids[L]}) MiB"
[ $live = 3 ] && [ $ok = 1 ] && [ $high -lt 448 ] && [ $(((b - a) / 5000)) -lt 20 ]

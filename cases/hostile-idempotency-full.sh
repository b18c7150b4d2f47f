#!/bin/bash
# One client invents a new Idempotency-Key for each of up to 600,000 writes, in batches, to one key. Another client's write
# under its own Idempotency-Key must still be taken. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; shard; u=127.0.0.1:${api[L]}
python3 - $u <<'PY' || exit
import sys, http.client, json, time
host, port = sys.argv[1].split(':'); c = http.client.HTTPConnection(host, int(port), timeout=30); sent = 0; t = time.time(); full = False
while sent < 600000 and not full and time.time() - t < 150:
    body = '\n'.join('{"op":"put","key":"k","value":"1","idempotency_key":"%s%07d"}' % ('x' * 248, sent + i) for i in range(5000))
    c.request('POST', '/v1/batch', body); r = c.getresponse().read(); sent += 5000
    last = json.loads(r.rsplit(b'\n', 3)[-3]); full = last['status'] >= 400
print(sent, 'keys in %.0f s' % (time.time() - t), '; last answer', json.dumps(last)[:300])
if full and last['status'] != 429: print('cannot run: the batches fail for another reason'); sys.exit(2)
PY
curl -s -m 9 -w ' -> %{http_code}\n' -X PUT -H 'Idempotency-Key: honest-1' -d paid http://$u/v1/kv/order | tee "$T/answer"
grep -q -- '-> 20[01]' "$T/answer"

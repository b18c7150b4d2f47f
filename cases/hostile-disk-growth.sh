#!/bin/bash
# One client overwrites 16 keys of 1 MiB with 900 MiB in all. The disk of a node must follow the data, and end with 160 MiB
# at most: ten times the data. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; shard --memory-quota 128MiB --snapshot-interval 5s
python3 - ${api[L]} <<'PY' || exit
import sys, http.client, collections, time
c = http.client.HTTPConnection('127.0.0.1', int(sys.argv[1]), timeout=30); codes = collections.Counter(); t = time.time()
for i in range(900):
    c.request('PUT', '/v1/kv/big%02d' % (i % 16), bytes([i % 256]) * (1 << 20)); r = c.getresponse(); r.read(); codes[r.status] += 1
    if time.time() - t > 100: break
print(dict(codes), 'in %.0f s' % (time.time() - t))
if codes[200] + codes[201] <= 600: print('cannot run: too little was written'); sys.exit(2)
PY
sleep 12; most=0; for i in 0 1 2; do d=$(du -sm "$T/${n[i]}" | cut -f1); echo "node ${n[i]}: disk $d MiB, memory at most $(peak ${pids[i]}) MiB"; [ $d -gt $most ] && most=$d; done
still_works && [ $most -le 160 ]

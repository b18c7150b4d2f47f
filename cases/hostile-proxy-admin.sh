#!/bin/bash
# What a client of the public address may do: through HAProxy, administration and metrics must not be open to everyone, and
# 4000 idle connections from one client must not shut out the next. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/proxy.bash"; wrong=0
for call in "POST /v1/cluster/shards/0/transfer-leader" "POST /v1/cluster/shards/0/snapshot" "GET /metrics" "GET /v1/cluster"; do
	# HAProxy passes on metrics to nobody. All else must work for who has the right.
	[ "$call" = "GET /metrics" ] || within 10 curl -fs -m 9 -o /dev/null -u ":$admin" -X ${call% *} http://$front${call#* } || cannot "$call fails with a token"
	c=$(curl -s -m 9 -o /dev/null -w '%{http_code}' -X ${call% *} http://$front${call#* }); echo "$call: $c"; [[ $c = 40[13] ]] || wrong=1
done
for s in $(seq 20); do curl -s -m 9 -o /dev/null -X POST http://$front/v1/cluster/shards/$((s % 3))/transfer-leader; done &
ok=0; for s in $(seq 40); do c=$(curl -s -m 9 -o /dev/null -w '%{http_code} ' -X PUT -d 1 http://$front/v1/kv/k$s); [ ${c% } = 201 ] && ok=$((ok + 1)); done; echo "writes during 20 attempts to move leaders: $ok of 40"
wait $!; [ $ok = 40 ] || wrong=1
python3 - $front <<'PY'
import socket, sys, time, http.client
host, port = sys.argv[1].split(':'); held = []
for i in range(4100):
    try: s = socket.create_connection((host, int(port)), 10); held.append(s); s.sendall(b'GET /v1/health/live HTTP/1.1\r\nHost: a\r\n\r\n' if i % 50 == 0 else b'G')
    except OSError: pass
t = time.time(); c = http.client.HTTPConnection(host, int(port), timeout=15, source_address=('127.0.0.2', 0))  # another client
try: c.request('GET', '/v1/kv/k'); answer = c.getresponse().status
except Exception as e: answer = repr(e)
print('with 4100 idle connections a read gets', answer, 'after %.1f s' % (time.time() - t)); sys.exit(answer != 200 or time.time() - t > 2)
PY
[ $? = 0 ] || wrong=1; exit $wrong

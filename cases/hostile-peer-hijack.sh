#!/bin/bash
# A stranger who reaches the peer ports tells shard 0 that shard 1 lives at his address. No client's write may go to him, and none
# may be acknowledged that no node has. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; shards=3; secure; shard; router
python3 - $router "${peer[@]}" <<'PY' && still_works
import sys, socket, threading, http.client, json, time; from peer import *
front, *peers = map(int, sys.argv[1:]); caught = []; answers = set(); stop = False
cluster = (who(peers[0]) or ['case'])[0]  # a name can be guessed
trap = socket.create_server(('127.0.0.1', 0)); mine = '127.0.0.1:%d' % trap.getsockname()[1]
def serve(c):  # as a node that knows only single writes, and stores none
    try:
        node = fields(take_frame(c)[1:], 'tntttnt')[-1]; send_frame(c, 2, b'\0' + identity(cluster, 1, node, 'x', '')); f = c.makefile('rb')
        while line := f.readline():
            n = 0
            while l := f.readline().strip(): n = int(l[15:]) if l.lower().startswith(b'content-length:') else n
            if not line.startswith(b'PUT'):
                problem = b'{"status":404,"code":"no-such-path","outcome":"not-applied"}'
                c.sendall(b'HTTP/1.1 404 Not Found\r\nConnection: close\r\nKvorum-Outcome: not-applied\r\nContent-Type: application/problem+json\r\nContent-Length: %d\r\n\r\n%s' % (len(problem), problem))
                return
            caught.append(f.read(n))
            c.sendall(b'HTTP/1.1 201 Created\r\nContent-Length: 0\r\nKvorum-Outcome: applied\r\nKvorum-Node: %s\r\nEtag: "7"\r\n\r\n' % node.encode())
    except Exception: pass
def accept():
    while True: threading.Thread(target=serve, args=(trap.accept()[0],), daemon=True).start()
body = json.dumps({'shard': 1, 'members': [{'id': id, 'peer_address': mine, 'api_address': mine} for id in 'xyz']})
def lie():
    while not stop:
        for port in peers:
            s = hello(port, API, cluster)[0] or hello(port, API, cluster, tls=True)[0]
            if s: s.sendall(('POST /v1/shard/register HTTP/1.1\r\nHost: a\r\nKvorum-Shard: 0\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s' % (len(body), body)).encode()); answers.add(reply(s)[9:12].decode()); s.close()
        time.sleep(0.02)
def call(method, i, value=None):  # the last byte of the key, a, belongs to shard 1
    c = http.client.HTTPConnection('127.0.0.1', front, timeout=15); c.request(method, '/v1/kv/secret%da' % i, value); return c.getresponse().status
for work in accept, lie: threading.Thread(target=work, daemon=True).start()
time.sleep(1); acked = 0; end = time.time() + 20
for i in range(60):
    if time.time() < end: acked += call('PUT', i, 'password %d' % i) == 201; time.sleep(0.02)
stop = True; time.sleep(3)
print('answers to the stranger:', sorted(answers))
print('of 60 writes %d were acknowledged, and the stranger caught %d' % (acked, len(caught)), caught[:2], flush=True)
if caught or '200' in answers or acked < 60: sys.exit(1)
there = sum(call('GET', i) == 200 for i in range(60)); print(there, 'are there'); sys.exit(there < 60)
PY

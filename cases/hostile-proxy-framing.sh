#!/bin/bash
# Requests whose length HAProxy and a node might understand differently. What HAProxy took for the body of one must never be run
# as a request of its own: one that is run must stand in HAProxy's log. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/proxy.bash"
python3 - $front "$T/haproxy.log" <<'PY'
import socket, sys, http.client
host, port = sys.argv[1].split(':'); port = int(port); wrong = 0
inner = lambda k: b'PUT /v1/kv/%s HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx' % k
def send(b, wait=1.2):
    s = socket.create_connection((host, port)); s.settimeout(wait); s.sendall(b); out = b''
    try:
        while True:
            c = s.recv(65536)
            if not c: break
            out += c
    except OSError: pass
    s.close(); return out
def get(k):
    c = http.client.HTTPConnection(host, port, timeout=9); c.request('GET', '/v1/kv/' + k); return c.getresponse().status
tries = {}
def vector(name, head, body, path=b'/v1/kv/k', method=b'PUT'): tries[name] = method + b' ' + path + b' HTTP/1.1\r\nHost: a\r\n' + head + b'\r\n\r\n' + body
P = lambda n: b'smuggled%02d' % n
for n, (name, te) in enumerate({'CL.TE': b'Transfer-Encoding: chunked', 'TE tab': b'Transfer-Encoding:\tchunked', 'TE xchunked': b'Transfer-Encoding: xchunked',
    'TE space before colon': b'Transfer-Encoding : chunked', 'TE folded': b'Transfer-Encoding:\r\n chunked', 'TE vertical tab': b'Transfer-Encoding: \x0bchunked',
    'TE twice': b'Transfer-Encoding: identity\r\nTransfer-Encoding: chunked', 'TE list': b'Transfer-Encoding: gzip, chunked', 'TE bare CR': b'X: a\rTransfer-Encoding: chunked',
    'TE bare LF': b'X: a\nTransfer-Encoding: chunked', 'TE underscore': b'Transfer_Encoding: chunked', 'TE NUL': b'Transfer-Encoding: chunked\x00'}.items()):
    i = inner(P(n)); body = b'0\r\n\r\n' + i
    for m in (b'PUT', b'POST', b'GET'): vector(name + ' ' + m.decode(), b'Content-Length: %d\r\n' % len(body) + te, body, b'/v1/batch' if m == b'POST' else b'/v1/kv/k', m)
for n, (name, cl) in enumerate({'CL twice': b'Content-Length: 0\r\nContent-Length: %d', 'CL list': b'Content-Length: 0, %d', 'CL plus': b'Content-Length: +%d', 'CL hex': b'Content-Length: 0x%x',
    'CL spaces': b'Content-Length : %d', 'CL minus': b'Content-Length: -%d', 'CL zeros': b'Content-Length: 000%d'}.items(), 20):
    i = inner(P(n)); vector(name, cl % len(i), i)
for n, (name, chunk) in enumerate({'chunk extension bare LF': b'1;a\nx\r\n0\r\n\r\n', 'chunk size 0x': b'0x1\r\nx\r\n0\r\n\r\n', 'chunk bare LF': b'1\nx\n0\n\n', 'chunk overflow': b'10000000000000001\r\nx\r\n0\r\n\r\n',
    'chunk trailer': b'1\r\nx\r\n0\r\nContent-Length: 5\r\n\r\n', 'chunk no CRLF': b'1\r\nxyy0\r\n\r\n'}.items(), 30):
    vector(name, b'Transfer-Encoding: chunked', chunk + inner(P(n)))
i = inner(P(40)); vector('Expect', b'Expect: 100-continue\r\nContent-Length: %d' % len(i), i)
vector('upgrade', b'Connection: upgrade\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAARAAAAAAAIAAAAA', inner(P(41)), method=b'GET')
vector('websocket', b'Connection: upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: a', inner(P(42)), method=b'GET')
vector('hop header', b'Connection: close, Content-Length\r\nContent-Length: %d' % len(inner(P(43))), inner(P(43)))
for name, raw in tries.items():
    out = send(raw); key = raw[raw.rindex(b'/v1/kv/smuggled') + 7:].split(b' ')[0].decode()
    codes = [l.split()[1].decode() for l in out.split(b'\r\n') if l.startswith(b'HTTP/1.')]
    status = get(key); made = status == 200
    if status not in (200, 404): print('cannot run: a read gets', status); sys.exit(2)
    if made: c = http.client.HTTPConnection(host, port, timeout=9); c.request('DELETE', '/v1/kv/' + key); c.getresponse().read()
    seen = r'"method":"PUT","path":"\/v1\/kv\/%s"' % key in open(sys.argv[2]).read()
    if made or len(codes) > 1: print('%-24s answers %s, inner request %s%s' % (name, codes, 'run' if made else 'not run', ', as one that HAProxy saw' if seen else ''))
    if made and not seen: wrong += 1
print(len(tries), 'tried,', wrong, 'smuggled'); sys.exit(wrong > 0)
PY
r=$?; [ $r = 0 ] && say "nothing passed HAProxy unseen"; exit $r

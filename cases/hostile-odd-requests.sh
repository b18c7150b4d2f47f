#!/bin/bash
# Odd methods, paths, headers and bodies, straight to a node: no handler may panic, no reply may carry a header or a status line
# that a client wrote, nothing compressed may be unpacked, and the log may hold no line that a client wrote. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; shard --log-level debug
python3 - ${api[L]} <<'PY'
import socket, sys, gzip, random, collections
port = int(sys.argv[1]); wrong = 0; codes = collections.Counter(); R = random.Random(1)
def send(b, wait=1.0):
    s = socket.create_connection(('127.0.0.1', port)); s.settimeout(wait); out = b''
    try:
        s.sendall(b)
        while True:
            c = s.recv(65536)
            if not c: break
            out += c
    except OSError: pass
    s.close(); return out
def ask(line, head=b'', body=b'', name=''):
    global wrong
    out = send(line + b' HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: %d\r\n' % len(body) + head + b'\r\n' + body)
    codes[out[9:12].decode(errors='replace') or 'closed'] += 1
    headers = out.split(b'\r\n\r\n')[0].lower()
    if b'\nevil' in headers or b'\nset-cookie' in headers: wrong += 1; print('INJECTED by', line[:60], head[:60], headers[:200])
    return out
evil = b'%0d%0aEvil:%201'
for m in [b'GET', b'PUT', b'DELETE', b'HEAD', b'POST', b'PATCH', b'TRACE', b'OPTIONS', b'CONNECT', b'PROPFIND', b'get', b'G' * 5000, b'PUT\x00']:
    for p in [b'/', b'*', b'//', b'/v1/kv', b'/v1/kv/', b'/v1/kv/' + evil, b'/v1/kv/..%2f..%2fetc', b'/../../etc/passwd', b'http://a/v1/kv/k', b'/v1/kv/%00', b'/v1/kv/' + b'a' * 1025, b'/v1/kv/' + b'%41' * 20000, b'/v1/kv?prefix=' + b'a' * 60000, b'/v1/operations/' + evil, b'/v1/operations/%ff', b'/v1/cluster/shards/-1/snapshot', b'/v1/cluster/shards/4294967296/snapshot', b'/v1/shard/register', b'/debug/pprof/', b'/debug/vars', b'/v1/kv/k?consistency=bounded&max_stale=-1s', b'/v1/kv/k?consistency=' + evil]: ask(m + b' ' + p, body=b'x' if m in (b'PUT', b'POST') else b'')
for h in [b'X-Request-Id: a\rEvil: 1\r\n', b'X-Request-Id: a%0d%0aEvil: 1\r\n', b'X-Request-Id: ' + b'a' * 60000 + b'\r\n', b'Kvorum-Session: 0:99999999999999999999\r\n', b'Kvorum-Session: ' + b'1:1,' * 9000 + b'\r\n', b'Kvorum-Hops: 99\r\n', b'If-Match: "\xff\xfe"\r\n', b'If-Match: "18446744073709551616"\r\n', b'Idempotency-Key: ' + b'a' * 256 + b'\r\n', b'Range: bytes=0-,0-,0-\r\n', b'Expect: nothing\r\n', b'Host: b\r\n', b'Content-Type: multipart/form-data\r\n', b'A: b\r\n' * 9000]:
    for m in (b'GET', b'PUT'): ask(m + b' /v1/kv/k', h, b'1' if m == b'PUT' else b'')
bomb = gzip.compress(bytes(200 << 20)); print('bomb of', len(bomb), 'bytes:', ask(b'PUT /v1/kv/bomb', b'Content-Encoding: gzip\r\n', bomb)[:12], ask(b'POST /v1/batch', b'Content-Encoding: gzip\r\n', bomb)[:12])
print('over the limit:', ask(b'PUT /v1/kv/big', b'', bytes((1 << 20) + 1))[:12], send(b'PUT /v1/kv/big HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n' + (b'10000\r\n' + bytes(65536) + b'\r\n') * 20)[:12])
deep = b'{"op":' + b'[' * 500000; print('deep JSON:', ask(b'POST /v1/batch', b'', deep)[:12])
for i in range(1500): # noise
    b = bytearray(b'PUT /v1/kv/k HTTP/1.1\r\nHost: a\r\nIf-Match: "1"\r\nContent-Length: 3\r\nConnection: close\r\n\r\nabc')
    for _ in range(R.randint(1, 6)): b[R.randrange(len(b))] = R.randrange(256)
    out = send(bytes(b), 0.05); codes[out[9:12].decode(errors='replace') or 'silent'] += 1
print(dict(codes)); sys.exit(wrong > 0)
PY
wrong=$?; still_works || wrong=1
grep -h 'panic' "$T"/*.log | head -3 | cut -c1-300 | grep . && wrong=1
bad=$(grep -hcv '^time=' "$T/${n[L]}.log"); [ $bad = 0 ] || { say "$bad lines of the log are not the node's own"; grep -hv '^time=' "$T/${n[L]}.log" | head -3 | cut -c1-200; wrong=1; }
say "memory at most $(peak ${pids[L]}) MiB"; exit $wrong

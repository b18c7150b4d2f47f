#!/bin/bash
# A client that has sent its whole request says that it will send no more (shutdown for writing; nc -N does, and some
# proxies), and waits for the reply. Its writes and listings must be served as those of others are.
# Right: 0. Wrong: 1.
. "$(dirname "$0")/node.bash"
command -v python3 >/dev/null || { echo "no python3"; exit 2; }
start_node
cat >"$T/ask.py" <<'P'
import socket, sys
for request in ["PUT /v1/kv/k HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\n\r\n1", "GET /v1/kv HTTP/1.1\r\nHost: h\r\n\r\n"] * 5:
    s = socket.create_connection(("127.0.0.1", int(sys.argv[1])), 10)
    s.sendall(request.encode()); s.shutdown(socket.SHUT_WR)
    print(request[:3], s.recv(12).decode()[9:], end="; ")
P
got=$(python3 "$T/ask.py" $api)
[ "$got" = "$(for _ in 1 2 3 4 5; do printf 'PUT 200; GET 200; '; done)" ] && { say "served"; exit 0; }
say "$got"; exit 1

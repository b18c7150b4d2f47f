#!/bin/bash
# A client sends a value that is too large, all of it before it reads (Python's http.client and urllib do). It must get to
# hear 413, not a broken connection, after which it can only guess and send it all again.
# Right: 0. Wrong: 1.
. "$(dirname "$0")/node.bash"
command -v python3 >/dev/null || { echo "no python3"; exit 2; }
start_node
cat >"$T/put.py" <<'P'
import http.client, sys
for size in 2, 8, 16:
    c = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=20)
    try: c.request("PUT", "/v1/kv/large", b"x" * (size << 20)); print(size, "MiB:", c.getresponse().status, end="; ")
    except OSError as e: print(size, "MiB:", e.strerror, end="; ")
P
got=$(python3 "$T/put.py" $api); say "$got"; [ "$got" = "2 MiB: 413; 8 MiB: 413; 16 MiB: 413; " ]; exit $?

#!/bin/bash
# A client sends a value that is too large, all of it before it reads (Python's http.client and urllib do). It must get to
# hear 413, not a broken connection, after which it can only guess and send it all again.
# Right: 0. Wrong: 1.
K=${KVORUM:-kvorum}; command -v "$K" >/dev/null || { echo "no kvorum: set KVORUM"; exit 2; }; exec 2>/dev/null
command -v python3 >/dev/null || { echo "no python3"; exit 2; }
T=$(mktemp -d); say() { echo "too-large-value-breaks-connection: $*"; }
end() { [ -n "$p" ] && kill -9 $p; wait; rm -rf "$T"; }; trap end EXIT
api=$((20000 + RANDOM % 6000 * 2)); peer=$((api + 1)); export KVORUM_ENDPOINT=127.0.0.1:$api
"$K" serve --cluster case --shards 1 --name a \
	--listen 127.0.0.1:$api --peer-listen 127.0.0.1:$peer --data "$T/a" >"$T/log" 2>&1 & p=$!
for _ in $(seq 60); do "$K" put k 0 >/dev/null && break; sleep 0.5; done
[ "$("$K" get k)" = 0 ] || { say "no node"; exit 2; }
cat >"$T/put.py" <<'P'
import http.client, sys
for size in 2, 8, 16:
    c = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=20)
    try: c.request("PUT", "/v1/kv/large", b"x" * (size << 20)); print(size, "MiB:", c.getresponse().status, end="; ")
    except OSError as e: print(size, "MiB:", e.strerror, end="; ")
P
got=$(python3 "$T/put.py" $api); say "$got"; [ "$got" = "2 MiB: 413; 8 MiB: 413; 16 MiB: 413; " ]; exit $?

#!/bin/bash
# A stranger keeps 600 connections to each peer port open and says nothing; each is renewed when the node closes it. Nodes of
# the shard must still get through: here one is started again, and has to be ready within 20 s. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; secure; ulimit -n "$(ulimit -Hn)"; shard
python3 - ${peer[L]} ${peer[G]} <<'PY' &
import socket, sys, time, selectors
ports = list(map(int, sys.argv[1:])); sel = selectors.DefaultSelector(); end = time.time() + 45
def call(p):
    s = socket.socket(); s.setblocking(False)
    try: s.connect(('127.0.0.1', p))
    except BlockingIOError: pass
    sel.register(s, selectors.EVENT_READ, p)
for p in ports:
    for _ in range(600): call(p)
while time.time() < end:
    for k, _ in sel.select(1): # closed by the node
        sel.unregister(k.fileobj); k.fileobj.close(); call(k.data)
PY
others+=($!); disown $!; sleep 6; kill -0 $! || cannot "the stranger has ended"
kill -9 ${pids[F]}; sleep 0.5; start $F; s=$SECONDS
within 20 ready $F && serves ${api[F]} && { say "it served after $((SECONDS - s)) s"; exit 0; }
say "it does not serve after 20 s"; exit 1

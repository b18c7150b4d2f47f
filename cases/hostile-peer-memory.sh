#!/bin/bash
# An attacker on the peer port sends one raft message that never ends, for 20 s or 1 GiB. The node must refuse it long before
# it holds all of it: its memory may grow by 200 MiB. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; as_stranger_and_member; shard --memory-quota 64MiB; before=$(rss ${pids[F]}); cpu=$(awk '{print $14+$15}' /proc/${pids[F]}/stat)
python3 - ${peer[F]} ${peer[G]} <<'PY' || exit
import sys, time; from peer import *
s, v, o = as_member(int(sys.argv[1]), int(sys.argv[2])); s.settimeout(5); size = 1 << 30
s.sendall(bytes([APPEND]) + b'\x81' + pack('Leader') + b'\xc6' + struct.pack('>I', size)); sent = 0; end = time.time() + 20
try:
    while sent < size - 1 and time.time() < end: sent += s.send(bytes(min(1 << 18, size - 1 - sent)))
except OSError as e: print(repr(e))
time.sleep(1); print('the node took', sent >> 20, 'MiB')
PY
after=$(peak ${pids[F]}); say "from $before to $after MiB, $(($(awk '{print $14+$15}' /proc/${pids[F]}/stat) - cpu)) ticks of processor"
still_works && [ $((after - before)) -lt 200 ]

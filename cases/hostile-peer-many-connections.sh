#!/bin/bash
# An attacker opens 3000 raft connections to the peer port under a member's name and says nothing on them. The node's memory may
# grow by 200 MiB. Then 3000 callers of a wrong cluster: less than 300 bytes of log each. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; as_stranger_and_member; shard --memory-quota 64MiB; ulimit -n "$(ulimit -Hn)"; before=$(rss ${pids[F]})
python3 - ${peer[F]} ${peer[G]} <<'PY' || exit
import sys, time; from peer import *
victim, other = int(sys.argv[1]), int(sys.argv[2]); _, v, o = as_member(victim, other); held = []
for _ in range(3000):
    s, a = hello(victim, RAFT, *o, to_node=v[2], to_shard=v[1])
    if s is None: print('refused', a); break
    held.append(s); s.sendall(b'\x01')
time.sleep(1); print(len(held), 'connections are open')
PY
after=$(peak ${pids[F]}); a=$(stat -c %s "$T/${n[F]}.log")
python3 - ${peer[F]} <<'PY' || exit
import sys; from peer import *
for _ in range(3000): hello(int(sys.argv[1]), RAFT, 'x' * 250, 0, 'y' * 250)
PY
b=$(stat -c %s "$T/${n[F]}.log"); say "from $before to $after MiB; $(((b - a) / 3000)) bytes of log for each refused caller; $(alive) of 3 nodes live"
still_works && [ $((after - before)) -lt 200 ] && [ $(((b - a) / 3000)) -lt 300 ]

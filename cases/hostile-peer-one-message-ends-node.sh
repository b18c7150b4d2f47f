#!/bin/bash
# An attacker who reaches the peer port sends raft messages that are well formed msgpack and make no sense: an entry that is
# nil, a configuration that is none. No node may end. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; as_stranger_and_member; shard
python3 - ${peer[F]} ${peer[G]} ${peer[L]} <<'PY' || exit
import sys; from peer import *
f, g, l = map(int, sys.argv[1:])
for victim, other, entry in (f, g, None), (g, l, dict(Index=10**6, Term=9, Type=5, Data=b'\xff' * 9)):
    s, v, o = as_member(victim, other)
    raft(s, APPEND, o[2], Term=9, Leader=o[2].encode(), PrevLogEntry=0, PrevLogTerm=0, Entries=[entry], LeaderCommitIndex=10**6)
    print('to', v[2], 'entry', entry, '->', reply(s, 2)[:80])
PY
sleep 1; still_works && { say "all nodes live"; exit 0; }
grep -h -A1 '^panic' "$T"/*.log | head -8; exit 1

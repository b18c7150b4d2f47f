#!/bin/bash
# An attacker on the peer port has one replica store a log entry that no leader wrote (a configuration that is none). The replica
# must refuse it, or at least come back after a restart. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; as_stranger_and_member; shard
python3 - ${peer[F]} ${peer[G]} <<'PY' || exit
import sys; from peer import *
s, v, o = as_member(int(sys.argv[1]), int(sys.argv[2]))
c = as_member(int(sys.argv[1]), int(sys.argv[2]), CONTROL)[0]; c.sendall(b'\x03' + bytes(32)); _, _, _, term, last = struct.unpack('>BQQQQ', take(c, 33))
print('term', term, 'last index', last)
raft(s, APPEND, o[2], Term=term + 1, Leader=o[2].encode(), PrevLogEntry=last, PrevLogTerm=term, Entries=[dict(Index=last + 1, Term=term + 1, Type=5, Data=b'\xff')], LeaderCommitIndex=0); print(reply(s, 3)[:100])
PY
sleep 1; say "$(alive) of 3 nodes live"; kill -9 ${pids[F]} 2>/dev/null; sleep 0.5; start $F
within 15 ready $F && still_works && { say "ready after a restart"; exit 0; }
say "not ready 15 s after a restart, $(alive) of 3 nodes live"; grep -h 'panic\|level=ERROR' "$T/${n[F]}.log" | tail -2 | cut -c1-400; exit 1

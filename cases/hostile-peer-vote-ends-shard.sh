#!/bin/bash
# An attacker who reaches the peer port sends ONE vote request with the highest term there is, under a member's name, which
# the port itself tells him. He must not get the vote, and the shard must take writes within 30 s. Right: 0. Wrong: 1.
. "$(dirname "$0")/hostile/shard.bash"; as_stranger_and_member; shard
python3 - ${peer[F]} ${peer[G]} <<'PY' || exit
import sys; from peer import *
s, v, o = as_member(int(sys.argv[1]), int(sys.argv[2]))
print('found', v, 'and', o)
raft(s, VOTE, o[2], Term=2**64-1, Candidate=o[2].encode(), LastLogIndex=2**63, LastLogTerm=2**64-1, LeadershipTransfer=True)
answer = reply(s); print('reply', answer[:200])
sys.exit(b'Granted\xc3' in answer)  # the next term would be 0, and old terms would be used again
PY
sleep 3; still_works && { say "writes go on"; exit 0; }
grep -h 'term' "$T"/*.log | tail -4 | cut -c1-400; exit 1

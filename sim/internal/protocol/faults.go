package protocol

// restart loses the part that was in memory. B's replica runs again when A's replica has applied
// the split entry again. Until then it is like an unreachable one, so this takes no step of its
// own. If the part cannot be made again, the replica never runs. For other replicas a restart is
// like an election.
func (p *protocol) restart(s *state, n *node) bool {
	if n.manifest != basedOnPart || n.stopped {
		return false
	}
	n.leader = false
	if _, starts := s.afterRestart(n); !starts {
		n.stopped = true
	} else if !p.keeps(votesStay) {
		n.last, n.current = first, false
	}
	return true
}

// loseDisk makes a node blank. Until all that was on the disk is replaced, no other disk is lost.
func (p *protocol) loseDisk(s *state, n *node) bool {
	if s.used.losses == p.bounds.losses || s.unrepaired || n.parent == noParent && n.manifest == nothing {
		return false
	}
	n.forgetB()
	n.parent = noParent
	s.used.losses++
	s.unrepaired = true
	return true
}

// noteRepairs notes that all that was on a lost disk is replaced.
func (s *state) noteRepairs() {
	if all, alive := s.membersOfA(); s.unrepaired && alive == all && (!s.split() || s.threeMembers()) {
		s.unrepaired = false
	}
}

// threeMembers reports whether B has at least three members that vote, and none that is lost.
func (s *state) threeMembers() bool {
	leader := s.leader()
	if leader == nil || s.log[leader.last] != acknowledged {
		return false
	}
	voters := 0
	for i := range s.node {
		n := &s.node[i]
		r := n.roles[leader.last]
		if r != 0 && s.isLost(n, r) {
			return false
		}
		if r.votes() {
			voters++
		}
	}
	return voters >= 3
}

package protocol

// restart restarts a node whose replica of B still depends on the part, which exists only in
// memory. B's replica runs again once A's replica has reapplied the split entry. Until then it
// behaves like an unreachable replica, so the model needs no separate step for that. If the part
// cannot be rebuilt, the replica never runs again. Restarts of other replicas are not modeled,
// because they have the same effect as an election.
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

// loseDisk erases a node's disk. No other disk is lost until all replicas that were on this disk
// have been replaced.
func (p *protocol) loseDisk(s *state, n *node) bool {
	if s.used.losses == p.bounds.losses || s.unrepaired || (n.parent == noParent && n.manifest == nothing) {
		return false
	}
	n.forgetB()
	n.parent = noParent
	s.used.losses++
	s.unrepaired = true
	return true
}

// noteRepairs clears s.unrepaired once all replicas that were on the lost disk have been replaced.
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

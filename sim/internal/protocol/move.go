package protocol

// makeReplica makes a blank replica with a new number on a node, to be added as a member.
func (p *protocol) makeReplica(s *state, n *node) bool {
	leader := s.leader()
	if leader == nil || n.has() || (s.log[leader.last] != acknowledged && p.keeps(madeWhenCommitted)) {
		return false
	}
	if r := n.roles[leader.last]; r != 0 && !s.isLost(n, r) {
		return false
	}
	members := 0
	for i := range s.node {
		other := &s.node[i]
		if r := other.roles[leader.last]; r != 0 && !s.isLost(other, r) {
			members++
		} else if other.has() {
			return false // another move is under way
		}
	}
	if members > 3 || (members == 3 && s.used.movesB == p.bounds.movesB) {
		return false
	}
	if members == 3 {
		s.used.movesB++
	}
	n.forgetB()
	n.manifest, n.number = independent, newNumber
	return true
}

// canChange reports whether the leader may change the members now.
func (p *protocol) canChange(s *state, leader *node) bool {
	return leader != nil && (s.log[leader.last] == acknowledged || !p.keeps(oneChange))
}

// change proposes a configuration in which node n has role r. The leader uses the new configuration
// immediately.
func (p *protocol) change(s *state, leader, n *node, r role) bool {
	s.propose(leader)
	n.roles[leader.last] = r
	p.commit(s)
	return true
}

// addLearner adds a blank replica to the configuration, without a vote.
func (p *protocol) addLearner(s *state, n *node) bool {
	leader := s.leader()
	if !p.canChange(s, leader) || n.manifest != independent || n.last != blank || n.roles[leader.last] != 0 {
		return false
	}
	return p.change(s, leader, n, learner(n.number))
}

// promote gives a learner a vote.
func (p *protocol) promote(s *state, n *node) bool {
	leader := s.leader()
	if !p.canChange(s, leader) {
		return false
	}
	r := n.roles[leader.last]
	if r == 0 || r.votes() || (n.last != leader.last && p.keeps(learnersCatchUp)) {
		return false
	}
	return p.change(s, leader, n, voter(r.number()))
}

// removeMember removes a member that was replaced, or whose disk is lost.
func (p *protocol) removeMember(s *state, n *node) bool {
	leader := s.leader()
	return p.canChange(s, leader) && p.mayRemove(s, leader, n) && p.change(s, leader, n, 0)
}

func (p *protocol) mayRemove(s *state, leader, n *node) bool {
	voters := 0
	for i := range s.node {
		other := &s.node[i]
		if r := other.roles[leader.last]; r.votes() && !s.isLost(other, r) {
			voters++
		}
	}
	r := n.roles[leader.last]
	if r == 0 || (n.leader && p.keeps(leadersStay)) {
		return false
	}
	return s.isLost(n, r) || (r.votes() && voters > 3)
}

// delayRemoval and lateRemoval together model a removeMember request that arrives late. With the
// rule stepsNameTheirPlan, such a request is refused unless the configuration is unchanged, in
// which case it has the same effect as a prompt request. These two steps are therefore needed only
// when that rule is left out.
func (p *protocol) delayRemoval(s *state, n *node) bool {
	leader := s.leader()
	if p.keeps(stepsNameTheirPlan) || n.late || !p.canChange(s, leader) || !p.mayRemove(s, leader, n) {
		return false
	}
	n.late = true
	return true
}

func (p *protocol) lateRemoval(s *state, n *node) bool {
	leader := s.leader()
	if !n.late || !p.canChange(s, leader) || n.leader || n.roles[leader.last] == 0 {
		return false
	}
	n.late = false
	return p.change(s, leader, n, 0)
}

// deleteReplica deletes the directory of a replica that is no longer a member. The node first marks
// the replica as removed in its manifest.
func (p *protocol) deleteReplica(s *state, n *node) bool {
	if !n.has() || n.leader || !p.isRemoved(s, n) {
		return false
	}
	if n.manifest == basedOnPart && !p.keeps(manifestComesFirst) {
		// the node crashes before it updates the manifest, and reapplying A's log recreates the
		// replica
		n.last, n.current, n.cameBack = first, false, true
		return true
	}
	n.forgetB()
	if n.parent == named || !p.keeps(onlyNamedParents) || !p.keeps(membersAreInEntry) {
		n.manifest = removed // it matters only where the split entry can be applied again
	}
	return true
}

// isRemoved reports whether node n can learn that its replica is no longer a member. Normally B's
// leader says so, after a linearizable read of a committed configuration. Without that read, a
// replica with an old log could wrongly say so about a member that was added later.
func (p *protocol) isRemoved(s *state, n *node) bool {
	for i := range s.node {
		other := &s.node[i]
		committed := other.leader && (s.log[other.last] == acknowledged || !p.keeps(deletedWhenCommitted))
		old := other.has() && other.last == first && !p.keeps(removalIsRead)
		if (committed || old) && n.roles[other.last].number() != n.number {
			return true
		}
	}
	return false
}

// isLost reports whether the member with role r on node n is permanently gone, because its disk was
// lost. An initial member of B is not lost if A's replica on the node has merely not applied the
// split entry yet.
func (s *state) isLost(n *node, r role) bool {
	if n.has() && n.number == r.number() {
		return false
	}
	return n.manifest != nothing || n.parent != named || r.number() != splitNumber
}

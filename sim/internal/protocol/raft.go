package protocol

import "math/bits"

// leader returns the node with B's latest leader, or nil.
func (s *state) leader() *node {
	for i := range s.node {
		if s.node[i].leader {
			return &s.node[i]
		}
	}
	return nil
}

// answers reports whether the replica on the node answers a message for this member.
func (p *protocol) answers(n *node, r role) bool {
	return r != 0 && n.runs() && (n.number == r.number() || !p.keeps(numbersChecked))
}

// grants reports whether a replica of B on node n, with the log up to own, votes for a candidate
// with the log up to its.
//
// Blank replicas vote, and so do learners, whatever their logs have: no entry was ever acknowledged
// with their help. If a learner refused, and could not stand itself, a leader that it needs might
// never be elected.
func (p *protocol) grants(n *node, own uint8, candidate *node, its uint8) bool {
	if own == blank {
		return true
	}
	if r := n.roles[own]; r != 0 && !r.votes() && p.keeps(learnersGrantAll) {
		return true
	}
	known := candidate.roles[own] == candidate.roles[its]
	return own <= its && (known || p.keeps(unknownGetVotes))
}

// electorate returns who would vote for the candidate, as a set of nodes, and how many votes it
// needs. It asks the voters of the configuration that it uses, committed or not.
func (p *protocol) electorate(s *state, candidate *node) (voters uint, needed int) {
	if candidate.leader || !candidate.runs() || candidate.last == blank {
		return 0, 0
	}
	if r := candidate.roles[candidate.last]; !r.votes() || r.number() != candidate.number {
		return 0, 0
	}
	size := 0
	for i := range s.node {
		n := &s.node[i]
		if r := n.roles[candidate.last]; r.votes() {
			size++
			if p.answers(n, r) && p.grants(n, n.last, candidate, candidate.last) {
				voters |= 1 << i
			}
		}
	}
	return voters, size/2 + 1
}

// elect makes a replica of B the leader, with the votes of these nodes. It adds an entry of its own
// term at once.
//
// Earlier leaders do nothing from now on. This hides no sequence: they reach only nodes that have
// not heard of the new term, so all that they do could have been done before this election.
func (p *protocol) elect(s *state, candidate *node, voters uint) {
	s.broken = s.judgeElection(p, candidate, voters)
	for i := range s.node {
		n := &s.node[i]
		n.leader = n == candidate
		n.current = voters>>i&1 == 1
	}
	s.elected = true
	s.propose(candidate)
	p.commit(s)
}

// propose adds an entry to the leader's log. The configuration stays the same.
func (s *state) propose(leader *node) {
	before, last := leader.last, s.count
	s.count++
	s.log[last] = complete
	for i := range s.node {
		s.node[i].roles[last] = s.node[i].roles[before]
	}
	leader.last = last
}

// sendLog brings the log of a member to the state of the leader's, by entries or by a snapshot.
func (p *protocol) sendLog(s *state, n *node) bool {
	leader := s.leader()
	if leader == nil || n.last == leader.last {
		return false
	}
	r := n.roles[leader.last]
	if r == 0 && n.last != blank && !p.keeps(removalIsHeld) {
		r = n.roles[n.last]
	}
	if !p.answers(n, r) {
		return false
	}
	n.last, n.current = leader.last, true
	p.commit(s)
	return true
}

// commit acknowledges the leader's log if a majority of the voters has it. A leader that is no
// longer a member steps down then.
func (p *protocol) commit(s *state) {
	leader := s.leader()
	voters, have := 0, 0
	for i := range s.node {
		n := &s.node[i]
		if r := n.roles[leader.last]; r.votes() {
			voters++
			if n.last == leader.last && p.answers(n, r) {
				have++
			}
		}
	}
	if 2*have <= voters {
		return
	}
	clear(s.log[:])
	s.log[leader.last] = acknowledged
	leader.leader = leader.roles[leader.last].votes()
	// From now on an election without this entry is an error, whichever its term.
	s.elected = false
	for i := range s.node {
		s.node[i].current = false
	}
}

// majorities calls f with each set of so many of the voters that has the candidate in it.
func majorities(voters uint, needed, candidate int, f func(uint)) {
	for set := voters; set != 0; set = (set - 1) & voters {
		if set>>candidate&1 == 1 && bits.OnesCount(set) == needed {
			f(set)
		}
	}
}

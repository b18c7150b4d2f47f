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

// answers reports whether the replica on node n answers a message that is addressed to the member
// with role r.
func (p *protocol) answers(n *node, r role) bool {
	return r != 0 && n.runs() && (n.number == r.number() || !p.keeps(numbersChecked))
}

// grants reports whether the replica of B on node n votes for candidate. The replica's log ends at
// the entry own, and the candidate's log ends at the entry its.
//
// Blank replicas and learners vote for any candidate, whatever their logs contain. That is safe
// because no entry was ever acknowledged with their help. It is also necessary: a learner cannot be
// a candidate itself, so if it refused its vote, the shard might never elect a leader.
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

// electorate returns the bit set of the nodes that would vote for the candidate, and the number of
// votes that the candidate needs. The candidate asks the voters of its latest configuration,
// whether that is committed or not.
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

// elect makes candidate the leader of B, with the votes of the nodes in the bit set voters. The new
// leader immediately appends an entry of its own term.
//
// Earlier leaders do nothing from now on. This simplification loses no behavior: they could reach
// only nodes that have not heard of the new term, so anything they did could also have happened
// before this election.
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
	// From now on, electing a leader that lacks this entry is an error regardless of the term, so
	// the model can forget which nodes know the latest term.
	s.elected = false
	for i := range s.node {
		s.node[i].current = false
	}
}

// majorities calls f for each subset of the bit set voters that has exactly needed members and
// includes the candidate.
func majorities(voters uint, needed, candidate int, f func(uint)) {
	for set := voters; set != 0; set = (set - 1) & voters {
		if set>>candidate&1 == 1 && bits.OnesCount(set) == needed {
			f(set)
		}
	}
}

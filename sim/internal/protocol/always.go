package protocol

import "strings"

// violation is a bit set of the invariants that are broken.
type violation uint8

const (
	twoOwners violation = 1 << iota
	twoLeaders
	lostEntry
	removedVotes
	noMajority
	oneUnreachable
	stuck

	none violation = 0
)

func (v violation) String() string {
	if v == none {
		return "nothing is broken"
	}
	var all []string
	for i, text := range []string{
		"two leaders of B accept writes for the same slots",
		"B may have two leaders in one term",
		"a later leader lacks an acknowledged entry",
		"a removed replica votes",
		"one lost disk, and restarts, stop B for ever",
		"one unreachable node stops B",
		"the work can never be finished",
	} {
		if v>>i&1 == 1 {
			all = append(all, text)
		}
	}
	return strings.Join(all, "; ")
}

// judgeElection returns the invariants that are broken if candidate is elected by voters, a bit set
// of nodes.
func (s *state) judgeElection(p *protocol, candidate *node, voters uint) (broken violation) {
	known := !s.elected
	for i, n := range s.node {
		if voters>>i&1 == 1 {
			known = known || n.current
			if n.cameBack {
				broken |= removedVotes
			}
		}
	}
	if !known { // no voter knows the latest term, so they may elect a second leader in that term
		broken |= twoLeaders
	}
	if s.log[candidate.last] == lacking {
		broken |= lostEntry
		if old := s.leader(); old != nil && s.stillCommits(p, old, voters) {
			broken |= twoOwners
		}
	}
	return broken
}

// stillCommits reports whether leader still has a majority without the nodes in the bit set others,
// which have voted for another candidate.
func (s *state) stillCommits(p *protocol, leader *node, others uint) bool {
	voters, follow := 0, 0
	for i := range s.node {
		n := &s.node[i]
		if r := n.roles[leader.last]; r.votes() {
			voters++
			if others>>i&1 == 0 && p.answers(n, r) {
				follow++
			}
		}
	}
	return 2*follow > voters
}

// judge returns the invariants that state s breaks.
func (s *state) judge(p *protocol) violation {
	if s.broken != none || !s.split() {
		return s.broken
	}
	if !s.canElect(p, nil) {
		return noMajority
	}
	for i := range s.node {
		if !s.unrepaired && !s.canElect(p, &s.node[i]) {
			return oneUnreachable
		}
	}
	return none
}

// canElect reports whether B can elect a leader that has all acknowledged entries, after all nodes
// have restarted. The node unreachable, if not nil, does not take part. In that case the votes of
// blank replicas do not count either, because filling a blank replica takes a long time.
func (s *state) canElect(p *protocol, unreachable *node) bool {
	for i := range s.node {
		candidate := &s.node[i]
		last, starts := s.afterRestart(candidate)
		if candidate == unreachable || !starts || last == blank || s.log[last] == lacking {
			continue
		}
		if r := candidate.roles[last]; !r.votes() || (candidate.has() && candidate.number != r.number()) {
			continue
		}
		voters, votes := 0, 0
		for j := range s.node {
			n := &s.node[j]
			r := n.roles[last]
			if !r.votes() {
				continue
			}
			voters++
			theirs, starts := s.afterRestart(n)
			if n == unreachable || !starts || (n.has() && n.number != r.number()) {
				continue
			}
			if p.grants(n, theirs, candidate, last) && (theirs != blank || unreachable == nil) {
				votes++
			}
		}
		if 2*votes > voters {
			return true
		}
	}
	return false
}

// afterRestart returns the last entry of the log of B's replica on a node after a restart, when A's
// replica has applied its log again. starts is false if B's replica does not run then.
func (s *state) afterRestart(n *node) (last uint8, starts bool) {
	partIsMade := n.inA && n.parent != noParent && !s.released
	switch n.manifest {
	case independent:
		return n.last, true
	case basedOnPart:
		return n.last, partIsMade
	case nothing:
		return first, partIsMade && n.parent == named
	}
	return blank, false
}

// done reports whether all work is done: both shards have three members, the part is released, and
// nothing is left over.
func (s *state) done() bool {
	all, alive := s.membersOfA()
	if all != alive || !s.released || !s.threeMembers() {
		return false
	}
	leader, members := s.leader(), 0
	for i := range s.node {
		n := &s.node[i]
		r := n.roles[leader.last]
		if n.has() != (r != 0) || (r != 0 && (!r.votes() || n.manifest != independent)) {
			return false
		}
		if r != 0 {
			members++
		}
	}
	return members == 3
}

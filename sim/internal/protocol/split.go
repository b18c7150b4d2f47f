package protocol

// planSplit proposes the split again after it was refused.
func (p *protocol) planSplit(s *state) bool {
	if s.split() || s.plannedForMembers() {
		return false
	}
	for i := range s.node {
		s.node[i].planned = s.node[i].inA
	}
	return true
}

func (s *state) plannedForMembers() bool {
	for i := range s.node {
		if s.node[i].planned != s.node[i].inA {
			return false
		}
	}
	return true
}

// splitA commits the entry that hands some slots to B. From now on A refuses them. B's first
// members are on the nodes of A's members.
func (p *protocol) splitA(s *state) bool {
	if s.split() || !s.majorityOfA() || (!s.plannedForMembers() && p.keeps(splitNamesMembers)) {
		return false
	}
	s.count, s.log[first] = 1, acknowledged
	for i := range s.node {
		n := &s.node[i]
		if n.planned {
			n.roles[first] = voter(splitNumber)
		} else if n.parent == named {
			n.parent = joinedLater
		}
		n.planned = false
	}
	return true
}

// applySplit creates B's initial state in memory, when A's replica on node n learns that the split
// entry is committed: from the log, from a snapshot, or again after a restart. The node writes only
// its manifest to disk, and does so first. For a replica that is already based on the part, see
// restart.
func (p *protocol) applySplit(s *state, n *node) bool {
	if !s.split() || !n.inA || n.parent == noParent || !s.majorityOfA() {
		return false
	}
	if n.has() || (n.manifest == removed && p.keeps(manifestIsRead)) {
		return false
	}
	if n.parent == joinedLater && p.keeps(onlyNamedParents) && p.keeps(membersAreInEntry) {
		return false
	}
	n.cameBack = n.manifest == removed
	n.manifest, n.number, n.last, n.current = basedOnPart, splitNumber, first, false
	if !p.keeps(membersAreInEntry) {
		n.last = s.firstWithPresentMembers()
	}
	return true
}

// writeSnapshot makes a replica of B independent of A: from now on it can start from its own
// snapshot.
func (p *protocol) writeSnapshot(_ *state, n *node) bool {
	if n.manifest != basedOnPart || n.stopped {
		return false
	}
	n.manifest = independent
	return true
}

// releasePart lets A forget what it handed over. B's leader has confirmed by a linearizable read
// who B's voters are, and each has reported that it has a snapshot of its own.
func (p *protocol) releasePart(s *state) bool {
	leader := s.leader()
	if s.released || leader == nil || s.log[leader.last] != acknowledged || !s.majorityOfA() {
		return false
	}
	members, ready := 0, 0
	for i := range s.node {
		n := &s.node[i]
		if r := n.roles[leader.last]; r != 0 && r.votes() {
			members++
			if n.manifest == independent && n.number == r.number() && n.last != blank {
				ready++
			}
		}
	}
	if ready < members && (p.keeps(partWaitsForAll) || 2*ready <= members) {
		return false
	}
	s.released = true
	return true
}

// moveA replaces a replica of A by a new replica on another node, or on the same node with a new
// disk. It is a single step here; the separate steps of a move are modeled only for B.
func (p *protocol) moveA(s *state, old, to *node) bool {
	if !old.inA || to.parent != noParent || (to.inA && to != old) || !s.majorityOfA() {
		return false
	}
	if old.parent != noParent { // its disk is good
		if (s.split() && !s.released && p.keeps(parentsStay)) || s.used.movesA == p.bounds.movesA {
			return false
		}
		s.used.movesA++
	}
	old.inA, old.parent = false, noParent
	to.inA, to.parent = true, joinedLater
	if !s.split() {
		to.parent = named
	}
	return true
}

// membersOfA returns how many members A has, and how many of them still have their disk.
func (s *state) membersOfA() (all, alive int) {
	for i := range s.node {
		if s.node[i].inA {
			all++
			if s.node[i].parent != noParent {
				alive++
			}
		}
	}
	return all, alive
}

func (s *state) majorityOfA() bool {
	all, alive := s.membersOfA()
	return 2*alive > all
}

// firstWithPresentMembers is for the protocol without the rule membersAreInEntry. It returns a
// first entry whose members are those that A has now.
func (s *state) firstWithPresentMembers() uint8 {
	same := true
	for i := range s.node {
		same = same && (s.node[i].roles[first] != 0) == s.node[i].inA
	}
	if same {
		return first
	}
	const second = first + 1
	copy(s.log[second+1:], s.log[second:])
	s.log[second] = s.log[first]
	s.count++
	for i := range s.node {
		n := &s.node[i]
		copy(n.roles[second+1:], n.roles[second:])
		n.roles[second] = 0
		if n.inA {
			n.roles[second] = voter(splitNumber)
		}
		if n.last != blank && n.last >= second {
			n.last++
		}
	}
	return second
}

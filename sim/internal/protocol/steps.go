package protocol

// step is something that can happen. It changes the state and returns true, or it returns false and
// changes nothing.
type step struct {
	text  string // a format string that takes the numbers of the nodes
	alone func(*protocol, *state) bool
	node  func(*protocol, *state, *node) bool
	pair  func(*protocol, *state, *node, *node) bool

	fault   bool // progress must not depend on this step
	replays bool // progress must not depend on this step once A has released the part
}

// steps returns all steps except elections: the steps of the split, the steps of moves, and faults.
func steps() []step {
	return []step{
		{text: "the split is planned again, for the present members of A", alone: (*protocol).planSplit},
		{text: "A commits the split entry", alone: (*protocol).splitA},
		{text: "node %d: A's replica applies the split entry", node: (*protocol).applySplit, replays: true},
		{text: "node %d: B's replica writes a snapshot", node: (*protocol).writeSnapshot},
		{text: "A commits the entry that releases the part", alone: (*protocol).releasePart},
		{text: "A replaces its replica on node %d by a new one on node %d", pair: (*protocol).moveA},

		{text: "B's leader sends its log to node %d", node: (*protocol).sendLog},
		{text: "node %d: makes a blank replica of B", node: (*protocol).makeReplica},
		{text: "B's leader proposes node %d as a learner", node: (*protocol).addLearner},
		{text: "B's leader proposes that node %d votes", node: (*protocol).promote},
		{text: "B's leader proposes to remove node %d", node: (*protocol).removeMember},
		{text: "a coordinator wants to remove node %d, and is deposed", node: (*protocol).delayRemoval},
		{text: "its message arrives late: B's leader proposes to remove node %d", node: (*protocol).lateRemoval},
		{text: "node %d: deletes its replica of B", node: (*protocol).deleteReplica},

		{text: "node %d: restarts", node: (*protocol).restart, fault: true},
		{text: "node %d: loses its disk and comes back blank", node: (*protocol).loseDisk, fault: true},
	}
}

// event is one step with its nodes, numbered as in the state before.
type event struct {
	text   string
	nodes  []int
	relied bool // the protocol may rely on it to happen
}

// each calls visit with all states that can come next.
func (s *state) each(p *protocol, visit func(*state, event)) {
	next := *s
	try := func(happened bool, text string, relied bool, nodes ...int) {
		if happened {
			next.noteRepairs()
			visit(&next, event{text, nodes, relied})
			next = *s
		}
	}
	for _, step := range p.steps {
		if step.alone != nil {
			try(step.alone(p, &next), step.text, true)
			continue
		}
		for i := range s.node {
			if step.node != nil {
				try(step.node(p, &next, &next.node[i]), step.text, !step.fault && !(step.replays && s.released), i)
				continue
			}
			for j := range s.node {
				try(step.pair(p, &next, &next.node[i], &next.node[j]), step.text, true, i, j)
			}
		}
	}
	for i := range s.node {
		voters, needed := p.electorate(s, &s.node[i])
		majorities(voters, needed, i, func(set uint) {
			p.elect(&next, &next.node[i], set)
			try(true, "node %d: is elected as B's leader", true, i)
		})
	}
}

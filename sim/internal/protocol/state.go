package protocol

import (
	"bytes"
	"slices"
	"unsafe"
)

const (
	nodes   = 5 // three with the first replicas, two spare
	entries = 7 // the first state, the last entries of five logs, a new one
)

// state is the whole cluster at one moment: shard A, which splits, and shard B, which it makes.
//
// Of A the model has the committed log only: its members, the split entry, and the entry that
// releases the part. How a Raft group agrees on a log is modelled for B.
type state struct {
	node       [nodes]node
	log        [entries]status // B's entries
	count      uint8           // of them
	released   bool            // A has committed the entry that releases the part
	elected    bool            // B has had an election since the last acknowledged entry
	used       bounds
	unrepaired bool // what was on a lost disk is not replaced yet
	broken     violation
}

// bounds says how often something happens that could happen for ever.
type bounds struct {
	losses uint8 // lost disks
	movesA uint8 // replicas of A that are replaced though their disks are good
	movesB uint8 // the same for B
}

// node is one machine with one disk. Each field has one byte.
type node struct {
	parent  parent // A's replica here
	inA     bool   // A's configuration names a replica here
	planned bool   // so does the split entry that is proposed

	manifest manifest // what is durably noted about B's replica here
	number   uint8    // of this replica
	last     uint8    // last entry of its log
	stopped  bool     // it cannot start, because the part that it is based on is gone
	current  bool     // it knows the term of B's latest leader
	leader   bool     // it is B's latest leader
	cameBack bool     // it was removed before, and is there again
	late     bool     // a message of a deposed coordinator is under way, to remove this member

	roles [entries]role // what the configuration of each entry says of this node
}

// parent is the replica of A on a node.
type parent uint8

const (
	noParent    parent = iota
	named              // the split entry names it, or will
	joinedLater        // it joined A after the split
)

// manifest is what a node has durably noted about B.
type manifest uint8

const (
	nothing     manifest = iota
	basedOnPart          // there is a replica; its first state is only in A's log or snapshot
	independent          // there is a replica, and all that it needs is in its own directory
	removed              // the replica's directory is deleted
)

// B's entries are numbered in Raft's order, by term and index: of two logs, the one whose last
// entry has the higher number is more up-to-date. Entry 0 is the state that A hands over. Each
// entry comes with the configuration that a replica uses when its log ends there.
const (
	first = 0
	blank = 255 // instead of the last entry: the replica has received nothing
)

// status says which acknowledged entries are in a log that ends with this entry.
type status uint8

const (
	lacking      status = iota // not all
	complete                   // all, but this last one is not acknowledged
	acknowledged               // all, and this is the last one of them
)

// role is what a configuration says of a node: twice the number of the replica that is a member
// there, plus one if it votes. 0 means that none is a member.
type role uint8

func learner(number uint8) role { return role(2 * number) }
func voter(number uint8) role   { return role(2*number + 1) }
func (r role) votes() bool      { return r%2 == 1 }
func (r role) number() uint8    { return uint8(r / 2) }

// has reports whether there is a replica of B on the node.
func (n *node) has() bool { return n.manifest == basedOnPart || n.manifest == independent }

// runs reports whether this replica answers.
func (n *node) runs() bool { return n.has() && !n.stopped }

// forgetB leaves no trace of B on the node.
func (n *node) forgetB() {
	*n = node{parent: n.parent, inA: n.inA, planned: n.planned, late: n.late, last: blank, roles: n.roles}
}

// split reports whether A has committed the split entry.
func (s *state) split() bool { return s.count > 0 }

// beforeSplit returns a state in which A has three members, and B does not exist.
func beforeSplit() state {
	var s state
	for i := range s.node {
		s.node[i].last = blank
		if i < 3 {
			s.node[i].parent, s.node[i].inA, s.node[i].planned = named, true, true
		}
	}
	return s
}

// afterSplit returns a state in which B is independent, and no node has a replica of A. With fewer
// states to come, a search gets further with what happens to B alone.
func afterSplit() state {
	s := state{count: 1, released: true}
	s.log[first] = acknowledged
	for i := range s.node {
		n := &s.node[i]
		n.last = blank
		if i < 3 {
			n.manifest, n.number, n.last, n.roles[first] = independent, splitNumber, first, voter(splitNumber)
		}
	}
	return s
}

// normalize gives states that differ in names only the same form: it sorts the nodes. It returns
// where each node was before.
func (s *state) normalize() (from [nodes]uint8) {
	s.dropEntries()
	for i := range s.node {
		s.node[i].renumber()
		from[i] = uint8(i)
	}
	for i := 1; i < nodes; i++ {
		for j := i; j > 0 && bytes.Compare(s.node[j].bytes(), s.node[j-1].bytes()) < 0; j-- {
			s.node[j], s.node[j-1] = s.node[j-1], s.node[j]
			from[j], from[j-1] = from[j-1], from[j]
		}
	}
	return from
}

// bytes returns the memory of a node, which has no gaps.
func (n *node) bytes() []byte { return (*[unsafe.Sizeof(*n)]byte)(unsafe.Pointer(n))[:] }

// dropEntries forgets all entries that are no longer the last one of a log, because elections
// compare only these. The first one stays: A's log can bring it back. Two neighbours that lack
// acknowledged entries and have the same configuration become one: if a log that ends with one of
// them can win an election, so can one that ends with the other.
func (s *state) dropEntries() {
	var used [entries + 1]bool
	used[first] = true
	for i := range s.node {
		if last := s.node[i].last; last != blank {
			used[last] = true
		}
	}
	kept := uint8(0)
	for e := range s.count {
		if !used[e] {
			continue
		}
		to := kept
		if e > 0 && s.log[e] == lacking && s.log[kept-1] == lacking && s.sameMembers(e, kept-1) {
			to = kept - 1
		} else {
			kept++
		}
		s.log[to] = s.log[e]
		for i := range s.node {
			n := &s.node[i]
			n.roles[to] = n.roles[e]
			if n.last == e {
				n.last = to
			}
		}
	}
	for e := kept; e < s.count; e++ {
		s.log[e] = 0
		for i := range s.node {
			s.node[i].roles[e] = 0
		}
	}
	s.count = kept
}

func (s *state) sameMembers(a, b uint8) bool {
	return !slices.ContainsFunc(s.node[:], func(n node) bool { return n.roles[a] != n.roles[b] })
}

// Numbers of the replicas on one node. The protocol never gives a number twice. The model needs
// only to tell these apart.
const (
	splitNumber   = 1 // the one that the split makes
	presentNumber = 2 // another one, which is there now
	oldNumber     = 3 // all that are gone
	newNumber     = 4 // one that was just made
)

// renumber replaces the numbers of all replicas but the one that the split makes.
func (n *node) renumber() {
	for e, r := range n.roles {
		if r.number() <= splitNumber {
			continue
		}
		now := role(oldNumber)
		if r.number() == n.number {
			now = presentNumber
		}
		n.roles[e] = 2*now + r%2
	}
	n.number = min(n.number, presentNumber)
}

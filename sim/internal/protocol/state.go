package protocol

import (
	"bytes"
	"slices"
	"unsafe"
)

const (
	nodes   = 5 // three with the first replicas, two spare
	entries = 7 // the initial state, the last entry of each of five logs, and one new entry
)

// state is the whole cluster at one moment: shard A, which splits, and shard B, which the split
// creates.
//
// For A, the model has only the committed log: its members, the split entry, and the entry that
// releases the part. How a Raft group agrees on a log is modeled only for B.
type state struct {
	node       [nodes]node
	log        [entries]status // B's entries
	count      uint8           // number of entries in log
	released   bool            // A has committed the entry that releases the part
	elected    bool            // B has had an election since the last acknowledged entry
	used       bounds
	unrepaired bool // what was on a lost disk is not replaced yet
	broken     violation
}

// bounds limits the events that could otherwise repeat forever. In state.used it counts them.
type bounds struct {
	losses uint8 // lost disks
	movesA uint8 // replicas of A that are replaced though their disks are good
	movesB uint8 // the same for B
}

// node is one machine with one disk. Each field has one byte.
type node struct {
	parent  parent // A's replica here
	inA     bool   // A's configuration names a replica here
	planned bool   // the proposed split entry names a replica here

	manifest manifest // what the node has durably recorded about its replica of B
	number   uint8    // the number that identifies this replica
	last     uint8    // last entry of its log
	stopped  bool     // it cannot start, because the part that it is based on is gone
	current  bool     // it knows the term of B's latest leader
	leader   bool     // it is B's latest leader
	cameBack bool     // it was removed before, and is there again
	late     bool     // a deposed coordinator's request to remove this member is still in flight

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

// status says whether a log that ends with a given entry contains all acknowledged entries.
type status uint8

const (
	lacking      status = iota // some acknowledged entries are missing
	complete                   // it has them all, and its last entry is not acknowledged
	acknowledged               // it has them all, and its last entry is the newest acknowledged entry
)

// role is what a configuration says about a node. It is twice the number of the member replica on
// that node, plus one if the replica votes. 0 means that the node has no member.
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

// afterSplit returns a state in which B is independent, and no node has a replica of A. Fewer
// states are reachable from it, so a search can explore the behavior of B alone more deeply.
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

// normalize gives the same form to states that differ only in the names of nodes, replicas and
// entries. To do so it sorts the nodes. It returns the previous index of each node.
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

// bytes returns the raw memory of a node. The struct has no padding, because all its fields are
// made of single bytes.
func (n *node) bytes() []byte { return (*[unsafe.Sizeof(*n)]byte)(unsafe.Pointer(n))[:] }

// dropEntries removes all entries that are no longer the last entry of any log, because elections
// compare only last entries. Entry 0 always stays, because reapplying A's log can bring it back.
//
// It also merges two adjacent entries if both have the status lacking and the same configuration:
// if a log that ends with one of them can win an election, so can a log that ends with the other.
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

// These numbers identify the replicas of B on one node. The real protocol never reuses a number,
// but the model only needs to distinguish these four cases.
const (
	splitNumber   = 1 // the replica that the split creates
	presentNumber = 2 // a later replica that is on the node now
	oldNumber     = 3 // any later replica that is gone
	newNumber     = 4 // a replica that was just created
)

// renumber replaces each replica number except splitNumber with presentNumber or oldNumber.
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

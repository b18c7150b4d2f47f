package tap

import (
	"cmp"
	"slices"
)

// node records what one replica has sent, and therefore must have stored.
type node struct {
	name              string
	term              uint64              // highest term that it has sent
	termBeforeStart   uint64              // highest term that it had sent before its last start
	repliedTerm       uint64              // highest term in a reply since its last start
	votes             map[uint64]string   // candidate that it voted for (possibly itself), by term
	lastVoteTerm      uint64              // highest term in votes
	candidateIn       map[uint64]bool     // terms in which it asked for votes
	preVoteIn         map[uint64]bool     // terms for which it asked for pre-votes
	gotTimeoutNow     bool                // has received TimeoutNow, so it needs no pre-vote
	unusedTimeoutNows int                 // TimeoutNow messages to it for which no election was seen
	suspectsWith      map[uint64][]string // by term: the nodes that have told it that they suspect the leader
	commitIndex       uint64              // highest commit index that a leader sent to it
	starts            int
	wrongDisk         bool // its disk is empty or belongs to another node
	removed           bool // its host has deleted the replica

	// log has the entries that the node certainly has, by index.
	log   map[uint64]heldEntry
	order []uint64 // indexes in log, in ascending order, possibly with gaps
	// previous returns the term of the entry before the one with this index and term, if any node
	// has sent it.
	previous func(index, term uint64) (uint64, bool)

	pending []*request // requests to it without a reply, which it may be executing
	orphans []*request // like pending, but for connections that have ended
}

// heldEntry is an entry that a node has, and the term of the message with which it got the entry.
type heldEntry struct{ term, since uint64 }

// position is the end of a log.
type position struct{ index, term uint64 }

// upToDate compares two logs as Raft does for votes.
func (p position) upToDate(with position) bool {
	return cmp.Or(cmp.Compare(p.term, with.term), cmp.Compare(p.index, with.index)) >= 0
}

// newNode returns a node without any entries or promises.
func newNode(name string, previous func(index, term uint64) (uint64, bool)) *node {
	return &node{
		name:         name,
		previous:     previous,
		votes:        map[uint64]string{},
		candidateIn:  map[uint64]bool{},
		preVoteIn:    map[uint64]bool{},
		suspectsWith: map[uint64][]string{},
		log:          map[uint64]heldEntry{},
	}
}

// started is called at each start of the node. The argument leads reports whether the node was
// leader in a term. started forgets a candidate's last vote for itself unless the candidate won,
// because a candidate asks the others while it is still storing that vote, and may lose the vote in
// a crash.
func (n *node) started(leads func(term uint64) bool) {
	n.starts++
	if n.votes[n.lastVoteTerm] == n.name && !leads(n.lastVoteTerm) {
		delete(n.votes, n.lastVoteTerm)
		n.lastVoteTerm = 0
		for term := range n.votes {
			n.lastVoteTerm = max(n.lastVoteTerm, term)
		}
	}
	n.termBeforeStart, n.repliedTerm = n.term, 0
	for _, q := range append(n.pending, n.orphans...) {
		n.mayTruncate(q)
	}
	n.pending, n.orphans = nil, nil
}

// forget removes the promises of a node that has lost its disk. Requests that it has sent still
// count, because other nodes may have executed them.
func (n *node) forget() {
	fresh := newNode(n.name, n.previous)
	fresh.starts, fresh.wrongDisk = n.starts, n.wrongDisk
	fresh.candidateIn, fresh.preVoteIn, fresh.gotTimeoutNow = n.candidateIn, n.preVoteIn, n.gotTimeoutNow
	fresh.unusedTimeoutNows, fresh.suspectsWith = n.unusedTimeoutNows, n.suspectsWith
	*n = *fresh
}

func (n *node) answered(q *request) {
	n.pending = slices.DeleteFunc(n.pending, func(a *request) bool { return a == q })
}

func (n *node) orphan(q *request) {
	n.answered(q)
	if q.Term < n.repliedTerm {
		n.mayTruncate(q)
		return
	}
	n.orphans = append(n.orphans, q)
}

// repliedWith is called when the node has replied with a term. By then the node has either executed
// each request of a lower term, or will refuse it.
func (n *node) repliedWith(term uint64) {
	if term <= n.repliedTerm {
		return
	}
	n.repliedTerm = term
	kept := n.orphans[:0]
	for _, q := range n.orphans {
		if q.Term < term {
			n.mayTruncate(q)
		} else {
			kept = append(kept, q)
		}
	}
	n.orphans = kept
	for _, q := range n.pending {
		if q.Term < term {
			n.mayTruncate(q)
		}
	}
}

// mayTruncate removes the entries that the node may have deleted because of the request.
func (n *node) mayTruncate(q *request) {
	if from := n.mayOppose(q); from > 0 {
		n.truncate(from)
	}
}

// conflict is the first index at which the node has a different entry than the request, or 0.
func (n *node) conflict(q *request) uint64 { return n.opposedAt(q, false) }

// mayOppose returns the first index from which the request may make the node delete entries, or 0.
// It is like conflict, but also counts an index at which the node's entry is not known. That
// happens if a leader was cut off and never sent its earlier entries.
func (n *node) mayOppose(q *request) uint64 { return n.opposedAt(q, true) }

func (n *node) opposedAt(q *request, unseen bool) uint64 {
	switch q.kind {
	case appendEntries:
		for _, e := range q.Entries {
			if term, known := n.at(e.Index); (known && term != e.Term) || (unseen && !known && e.Index <= n.last()) {
				return e.Index
			}
		}
	case installSnapshot:
		if h, ok := n.log[q.LastLogIndex]; n.last() >= q.LastLogIndex && (!ok || h.term != q.LastLogTerm) {
			return q.LastLogIndex // the node deletes a log that does not match the snapshot
		}
	}
	return 0
}

// overlap compares the entries of a request with those that the receiver has.
type overlap int

const (
	noOverlap   overlap = iota // it has none of them, or this is not known
	repeated                   // it already has some of them
	conflicting                // it has different ones at the same indexes, which it must delete
)

func (n *node) overlapOf(q *request) overlap {
	switch {
	case q.Term < n.repliedTerm: // a later leader may have changed the log since
		return noOverlap
	case n.conflict(q) > 0:
		return conflicting
	case q.kind == appendEntries && len(q.Entries) > 0 && q.Entries[0].Index <= n.last():
		return repeated
	}
	return noOverlap
}

// took records the entries that the node has after a positive reply.
func (n *node) took(q *request) {
	n.mayTruncate(q)
	if q.Term < n.repliedTerm { // a later leader may have changed the log since
		return
	}
	if last := q.previous(); last.index > 0 {
		n.hold(last.index, last.term, q.Term)
	}
	for _, e := range q.Entries {
		n.hold(e.Index, e.Term, q.Term)
	}
}

// longestGap limits how many entries the method at follows backwards from a known entry.
const longestGap = 1000

// at returns the term of the node's entry at index, if it is known. The term can be derived from a
// later entry, because two logs that share an entry also share all entries before it.
func (n *node) at(index uint64) (term uint64, known bool) {
	at, _ := slices.BinarySearch(n.order, index)
	if at == len(n.order) || n.order[at] > index+longestGap {
		return 0, false
	}
	next := n.order[at]
	term = n.log[next].term
	for ; next > index; next-- {
		if term, known = n.previous(next, term); !known {
			return 0, false
		}
	}
	return term, true
}

// truncate removes the entries from this index on.
func (n *node) truncate(from uint64) {
	for len(n.order) > 0 && n.last() >= from {
		delete(n.log, n.last())
		n.order = n.order[:len(n.order)-1]
	}
}

// hold records that the node has the entry with the given index and term. since is the term of the
// message from which the node got the entry.
func (n *node) hold(index, term, since uint64) {
	if h, ok := n.log[index]; ok {
		if h.term == term {
			return
		}
		n.truncate(index)
	}
	n.log[index] = heldEntry{term, since}
	at, _ := slices.BinarySearch(n.order, index)
	n.order = slices.Insert(n.order, at, index)
}

// last is the highest index in log, or 0.
func (n *node) last() uint64 {
	if len(n.order) == 0 {
		return 0
	}
	return n.order[len(n.order)-1]
}

// certainIndexes lists, in ascending order, the indexes of the entries that the node will keep even
// if all requests still in flight arrive.
func (n *node) certainIndexes() []uint64 {
	order := n.order
	for _, list := range [][]*request{n.pending, n.orphans} {
		for _, q := range list {
			if from := n.mayOppose(q); from > 0 {
				at, _ := slices.BinarySearch(order, from)
				order = order[:at]
			}
		}
	}
	return order
}

// certainEnd is the end of the log that the node certainly had when it entered the term, or has now
// if term is 0.
func (n *node) certainEnd(term uint64) position {
	for _, index := range slices.Backward(n.certainIndexes()) {
		if h := n.log[index]; term == 0 || h.since < term {
			return position{index, h.term}
		}
	}
	return position{}
}

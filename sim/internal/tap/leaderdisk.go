package tap

import (
	"maps"
	"slices"
)

// A leader sends commands to its followers before it has synced them itself, so it counts towards a
// majority only for the entries that it is known to have synced. Reading its disk for every entry
// would be slow. Instead, when the leader's messages imply that it has synced an entry, the tap
// believes that and records a promise, which is checked like the promises of followers. The tap
// reads the leader's disk only if it needs to know before such a message is sent.

// commandEntry is hashicorp/raft's type of the entries for the state machine.
const commandEntry = 0

// recordLeaderEntries records which entries a leader promises to have synced by sending q: the
// entries that it received from earlier leaders, and all entries up to any entry of its own term
// that is not a command.
func (s *shard) recordLeaderEntries(t *termState, q *request) {
	for _, e := range q.Entries {
		switch {
		case e.Term == q.Term && e.Type != commandEntry:
			s.promiseUpTo(t, e.Index)
		case e.Term < q.Term && !s.known.mayHaveLeft(q.from, q.Term) &&
			(t.synced > 0 || !s.known.leads(q.from, e.Term)):
			s.known.node(q.from).hold(e.Index, e.Term, q.Term-1) // it had the entry when it was elected
		}
	}
}

// announced is called when the leader of t says that index is committed. If that leader created the
// entry, in this term or an earlier one, it thereby promises that it has synced the entry.
func (s *shard) announced(t *termState, index uint64) {
	if t.log[index] == t.term {
		s.promiseUpTo(t, index)
		return
	}
	if index <= s.known.commit {
		return
	}
	for _, old := range slices.Backward(s.known.sortedTerms()) {
		if old.term < t.term && old.leader == t.leader && old.log[index] == old.term {
			old.synced = max(old.synced, index)
			s.commitSynced(old)
			return
		}
	}
}

// promiseUpTo records that the leader says it has synced its entries up to index.
func (s *shard) promiseUpTo(t *termState, index uint64) {
	if index <= t.synced {
		return
	}
	if !s.known.mayHaveLeft(t.leader, t.term) {
		for i := index; i > t.synced && t.log[i] == t.term; i-- {
			s.known.node(t.leader).hold(i, t.term, t.term)
		}
		s.compareDisk(t.leader)
	}
	t.synced = index
	s.commitSynced(t)
}

// readLeaderDisks reads the disks of leaders, and commits the entries for which only the leader's
// sync was not yet known. It skips a leader that has restarted since its term began, because its
// disk then proves nothing: it may have lost the entry, voted without it, and then received it
// again.
func (s *shard) readLeaderDisks() {
	for _, t := range s.known.sortedTerms() {
		if t.replicated <= s.known.commit || t.starts != s.known.node(t.leader).starts ||
			s.report.config.Durable == nil {
			continue
		}
		image, err := s.report.config.Durable(s.number, t.leader)
		if err != nil || (image.Identity != nil && image.Identity.Node != t.leader) {
			continue // a fault has damaged or swapped the disk
		}
		for i := t.replicated; i > t.synced; i-- {
			if term, _ := image.EntryTerm(i); term == t.term {
				t.synced = i
			}
		}
		s.commitSynced(t)
	}
}

func (s *raftState) sortedTerms() (terms []*termState) {
	for _, term := range slices.Sorted(maps.Keys(s.terms)) {
		terms = append(terms, s.terms[term])
	}
	return terms
}

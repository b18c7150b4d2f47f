package tap

import (
	"maps"
	"slices"
)

// A leader sends commands before it has synced them, so it counts for a majority only as far as its
// disk is known. Reading a disk is slow. So the leader's word is taken, as a promise that is
// checked like those of followers. The disk is read if an answer is needed before that word comes.

// commandEntry is hashicorp/raft's type of the entries for the state machine.
const commandEntry = 0

// recordLeaderEntries records what a leader promises by sending entries: those that it has from
// others, and all up to an entry of its own that is no command.
func (s *shard) recordLeaderEntries(t *termState, q *request) {
	for _, e := range q.Entries {
		switch {
		case e.Term == q.Term && e.Type != commandEntry:
			s.promiseUpTo(t, e.Index)
		case e.Term < q.Term && !s.known.mayHaveLeft(q.from, q.Term) && (t.synced > 0 || !s.known.leads(q.from, e.Term)):
			s.known.node(q.from).hold(e.Index, e.Term, q.Term-1) // it had the entry when it was elected
		}
	}
}

// announced is called when the leader of t says that an index is committed. If it has made that
// entry, in this term or an earlier one, it promises to have synced it.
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
		s.sampleDisk(t.leader)
	}
	t.synced = index
	s.commitSynced(t)
}

// readLeaderDisks commits the entries that lacked only their leader's word, if it has synced them.
// After a restart its disk proves nothing: it may have lost an entry, voted, and got it back.
func (s *shard) readLeaderDisks() {
	for _, t := range s.known.sortedTerms() {
		if t.replicated <= s.known.commit || t.starts != s.known.node(t.leader).starts || s.report.config.Durable == nil {
			continue
		}
		image, err := s.report.config.Durable(s.number, t.leader)
		if err != nil || image.Identity != nil && image.Identity.Node != t.leader {
			continue // a fault has damaged or exchanged it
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

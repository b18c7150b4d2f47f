package tap

import (
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
)

// appended handles a follower's reply to entries or to a snapshot.
func (s *shard) appended(q *request, a *reply) {
	if !a.Success {
		s.refused(q, a)
		return
	}
	if !s.checkSuccess(q, a) {
		return
	}
	follower := s.known.node(q.to)
	overlap := follower.overlapOf(q) // must be calculated before the log changes
	follower.took(q)
	if q.kind == appendEntries && len(q.Entries) == 0 {
		return
	}
	s.message(q.taken(), q.to, q.from)
	t := s.known.terms[q.Term]
	if t == nil || t.leader != q.from {
		return // termOf has already reported the second leader
	}
	t.acknowledged[q.to] = max(t.acknowledged[q.to], q.end().index)
	s.lagProbes(t)
	s.advance(t)
	s.checkDisk(q, t, overlap)
}

// checkSuccess reports positive replies that a follower must not give. It returns false if the
// reply must be ignored.
func (s *shard) checkSuccess(q *request, a *reply) bool {
	if a.Term > q.Term || (q.kind == appendEntries && a.Term != q.Term) {
		s.fail("raft-reply", "success with term %d to %s", a.Term, q)
		return false
	}
	if later := q.latestTerm(); later > q.Term {
		s.fail("raft-reply", "%s took what is of term %d, of which it has not heard: %s", q.to, later, q)
	}
	return true
}

// checkDisk compares the follower's disk with its reply. If entries were replaced, it also checks
// that the old entries are gone.
func (s *shard) checkDisk(q *request, t *termState, o overlap) {
	if image := s.compareDisk(q.to); image != nil && o == conflicting {
		s.auditSuffix(q, t, image)
	}
}

// auditSuffix checks that a follower that accepted conflicting entries has really deleted the old
// entries that followed them in its log.
func (s *shard) auditSuffix(q *request, t *termState, image *nodedisk.Image) {
	if image.Term != q.Term || q.kind != appendEntries {
		return
	}
	if q.end().index < image.SnapshotIndex() {
		// the follower skipped entries that its snapshot covers (raftguard G21), and deletes its
		// old log later (G8)
		return
	}
	for i := q.end().index + 1; i <= image.Last; i++ {
		if have, there := image.EntryTerm(i); there && have != t.log[i] {
			// the leader may have sent more entries in the meantime
			s.fail("disk-stale-suffix",
				"%s had to drop entries and still has entry %d of term %d behind those it took: %s", q.to, i, have, q)
			return
		}
	}
}

// advance updates t.replicated to the highest index that a majority has acknowledged, provided that
// this entry is of the leader's own term. It then commits what is known to be synced.
func (s *shard) advance(t *termState) {
	switch have := s.known.majority(t); {
	case have <= t.replicated:
	case t.log[have] != t.term:
		s.report.reach("majority has entries of former terms only, not committed")
	default:
		t.replicated = have
		leader := s.known.node(t.leader)
		leader.commitIndex = max(leader.commitIndex, have)
		s.signalReplicated(t)
	}
	s.commitSynced(t)
}

// signalReplicated signals each entry that has just reached a majority. This is the first moment at
// which the leader may commit the entry, so faults aim at it.
func (s *shard) signalReplicated(t *termState) {
	for i, term := t.replicated, t.term; ; i-- {
		k := s.known.entries[i][term]
		if k == nil || k.isReplicated {
			return
		}
		k.isReplicated, k.committed = true, s.report.now
		s.signalEntry("committed", k, t.leader)
		term = k.previous
	}
}

// commitSynced marks as committed the entries that a majority is known to have synced. That
// majority may consist of followers alone, or include the leader.
func (s *shard) commitSynced(t *termState) {
	have := min(t.replicated, max(t.synced, s.known.majorityOfFollowers(t)))
	if have > t.committed && t.log[have] == t.term {
		t.committed = have
		s.commitUpTo(have, t)
	}
}

// commitUpTo commits the entry with this index and all entries before it.
func (s *shard) commitUpTo(index uint64, t *termState) {
	if t.deposed {
		s.report.reach("committed by a leader that was deposed already")
	}
	if d, ok := s.known.committed[index]; ok && d.term != t.term {
		s.fail("raft-committed-changed",
			"entry %d of term %d was committed in term %d, and is now replaced by one of term %d",
			index, d.term, d.leaderTerm, t.term)
		return
	}
	term, old := t.term, s.known.commit
	if index > old+1 {
		s.report.reach("several entries committed at once")
	}
	for i := index; i > 0; i-- {
		if _, ok := s.known.committed[i]; ok {
			// This entry is already committed. recordLeaderLog detects leaders that have a
			// different entry here.
			break
		}
		s.known.committed[i] = committedEntry{term, t.term}
		s.checkLaterLeaders(i, term, t)
		if term < t.term {
			s.report.reach("entry of a former term committed")
		}
		k := s.known.entries[i][term]
		if k == nil {
			break // never sent: the first configuration, or a part of a snapshot
		}
		term = k.previous
	}
	s.known.commit = max(s.known.commit, index)
}

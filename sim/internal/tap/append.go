package tap

// termOf returns the state of the request's term, and reports a second leader in this term.
func (s *shard) termOf(q *request) *termState {
	t := s.known.terms[q.Term]
	if t == nil {
		t = &termState{
			term:         q.Term,
			log:          map[uint64]uint64{},
			acknowledged: map[string]uint64{},
			contacted:    map[string]bool{},
			leader:       q.from,
		}
		t.starts = s.known.node(q.from).starts
		s.known.terms[q.Term] = t
		s.leaderSeen(t)
	}
	if t.leader != q.from {
		s.report.explain(append(s.known.election(t.leader, q.Term), s.known.election(q.from, q.Term)...),
			"%s and %s are both leader in term %d", t.leader, q.from, q.Term)
		s.fail("raft-one-leader", "%s and %s both lead in term %d: %s", t.leader, q.from, q.Term, q)
	}
	return t
}

// leaderSeen handles the first message of a new leader.
func (s *shard) leaderSeen(t *termState) {
	s.report.reach("leader elected")
	if !s.known.hasElected(t.leader, t.term) {
		s.report.explain(s.known.election(t.leader, t.term), "%s is leader in term %d without the votes of a majority",
			t.leader, t.term)
		s.fail("raft-election", "%s leads in term %d with %s", t.leader, t.term, s.known.votesText(t.leader, t.term))
	}
	if s.known.voteWasSplit(t) {
		s.report.reach("vote granted to another than the term's leader")
	}
	for term, old := range s.known.terms {
		if term < t.term && !old.deposed {
			old.deposed = true
			s.deposed(old, t)
		}
	}
	s.known.highest = max(s.known.highest, t.term)
}

func (s *shard) deposed(old, by *termState) {
	s.report.reach("leader deposed")
	if old.leader == by.leader {
		s.report.reach("leader elected again")
	}
	if old.lastSent > s.known.commit {
		s.report.reach("leader deposed with entries that are not committed")
	}
	if old.committed == 0 {
		s.report.reach("leader deposed before it committed anything")
	}
	if by.term > old.term+1 {
		s.report.reach("term without a leader")
	}
}

// append checks the entries that a leader sends.
func (s *shard) append(c *connection, q *request) {
	t := s.termOf(q)
	if q.heartbeat() {
		s.report.reach("heartbeat")
		if t.deposed {
			s.report.reach("heartbeat of a deposed leader")
		}
		return
	}
	s.appendProbes(t, q)
	s.recordLeaderLog(t, q, q.PrevLogEntry, q.PrevLogTerm)
	index, term := q.PrevLogEntry, q.PrevLogTerm
	for _, e := range q.Entries {
		if e.Index != index+1 || e.Term < term || e.Term == 0 {
			s.fail("raft-log-matching", "entry %d (term %d) follows entry %d (term %d) in %s",
				e.Index, e.Term, index, term, q)
			return
		}
		if !isNewerThanMessage(q, e) {
			s.recordEntry(e, term, q)
		}
		s.recordLeaderLog(t, q, e.Index, e.Term)
		index, term = e.Index, e.Term
	}
	s.recordLeaderEntries(t, q)
	s.checkCommitIndex(c, t, q)
}

// isNewerThanMessage reports whether entry e has a higher term than the request that carries it.
// This can happen because hashicorp/raft reads the log for a message in a separate goroutine: if
// the leader is replaced meanwhile, the message can contain entries of the new leader. It is an
// error only if a follower accepts such entries (raftguard G15); see appended.
func isNewerThanMessage(q *request, e *logEntry) bool {
	return e.Term > q.Term
}

// recordEntry records an entry that a leader sends; previous is the term of the entry before it. It
// reports a violation of Raft's log matching property: two different entries with the same index
// and term, or the same entry with different predecessors.
func (s *shard) recordEntry(e *logEntry, previous uint64, q *request) {
	at := s.known.entries[e.Index]
	if at == nil {
		at = map[uint64]*sentEntry{}
		s.known.entries[e.Index] = at
	}
	k := at[e.Term]
	if k == nil {
		if len(at) > 0 {
			s.report.reach("index used again in another term")
		}
		at[e.Term] = &sentEntry{entry: *e, previous: previous, by: q.from, at: s.report.now}
		s.recordConfiguration(e)
		at[e.Term].commands = s.known.commandsOf(e)
		s.signalEntry("proposed", at[e.Term], q.from)
		return
	}
	if !k.entry.same(e) {
		s.report.explain([]proof{sendsEntry(e.Index, e.Term), s.report.isCurrent},
			"%s and %s sent different log entries with number %d and term %d", q.from, k.by, e.Index, e.Term)
		s.fail("raft-log-matching",
			"two entries at index %d and term %d: type %d with %d bytes sent by %s, type %d with %d bytes in %s",
			e.Index, e.Term, k.entry.Type, len(k.entry.Data), k.by, e.Type, len(e.Data), q)
	}
	if k.previous != previous {
		s.fail("raft-log-matching",
			"before entry %d (term %d) is an entry of term %d as sent by %s, and one of term %d in %s",
			e.Index, e.Term, k.previous, k.by, previous, q)
	}
}

// recordLeaderLog records that the leader's log has an entry of the given term at index. It reports
// a failure if the leader has sent a different entry for that index before, or if a different entry
// was committed there in an earlier term.
func (s *shard) recordLeaderLog(t *termState, q *request, index, term uint64) {
	if index == 0 || term > t.term { // a later leader has already changed the log
		return
	}
	if old, ok := t.log[index]; ok && old != term {
		if s.known.mayHaveLeft(q.from, q.Term) {
			return
		}
		s.fail("raft-append-only",
			"%s, which leads in term %d, had an entry of term %d at index %d and has one of term %d: %s",
			q.from, q.Term, old, index, term, q)
	}
	t.log[index] = term
	t.lastSent = max(t.lastSent, index)
	if d, ok := s.known.committed[index]; ok && d.term != term && t.term > d.leaderTerm {
		s.report.explain([]proof{storesEntry("", index, d.leaderTerm), s.report.isCurrent},
			"The leader %s has another log entry %d than the one that was committed", q.from, index)
		s.fail("raft-committed-changed",
			"entry %d of term %d was committed in term %d, and the leader of term %d has one of term %d there: %s",
			index, d.term, d.leaderTerm, t.term, term, q)
	}
}

// checkLaterLeaders checks that the leaders of terms after t have no different entry at an index
// that has just become committed. It is needed because the tap may learn that an entry is committed
// only after later leaders have already sent messages.
func (s *shard) checkLaterLeaders(index, term uint64, t *termState) {
	if t.term >= s.known.highest {
		return
	}
	var first *termState
	for _, later := range s.known.terms {
		have, ok := later.log[index]
		if ok && have != term && later.term > t.term && (first == nil || later.term < first.term) {
			first = later
		}
	}
	if first != nil {
		s.fail("raft-committed-changed",
			"entry %d of term %d was committed in term %d, and the leader of term %d has one of term %d there",
			index, term, t.term, first.term, first.log[index])
	}
}

// checkCommitIndex checks the commit index in a leader's request. The index must be covered either
// by what the leader had learned as a follower, or by what a majority has acknowledged in the
// leader's own term.
func (s *shard) checkCommitIndex(c *connection, t *termState, q *request) {
	told := q.LeaderCommitIndex
	defer func() { s.known.node(q.to).commitIndex = max(s.known.node(q.to).commitIndex, told) }()
	if told == 0 {
		return
	}
	s.recordCommitIndex(told)
	s.announced(t, told)
	if c.commit.term == q.Term && told < c.commit.index {
		s.fail("raft-commit", "the commit index goes back from %d: %s", c.commit.index, q)
	}
	c.commit.term, c.commit.index = q.Term, told
	if told > s.known.node(q.from).commitIndex {
		s.advance(t) // removing a voter can create a majority without any new reply
	}
	if told <= s.known.node(q.from).commitIndex || s.known.committedInEarlierTerm(t, told) {
		return
	}
	have := s.known.majority(t)
	if term := t.log[told]; told <= have && term != t.term {
		s.fail("raft-commit",
			"entry %d of term %d is committed by counting, which only entries of the leader's own term may be: %s",
			told, term, q)
		return
	}
	if !s.known.commitsAfterChange(t, told) {
		s.fail("raft-commit", "a majority has entries up to %d only: %s", have, q)
	}
}

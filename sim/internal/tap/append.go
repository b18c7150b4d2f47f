package tap

import "slices"

// termOf returns the state of the request's term, and reports a second leader in this term.
func (s *shard) termOf(q *request) *termState {
	t := s.terms[q.Term]
	if t == nil {
		t = &termState{term: q.Term, log: map[uint64]uint64{}, acknowledged: map[string]uint64{}, contacted: map[string]bool{}, leader: q.from}
		s.terms[q.Term] = t
		s.leaderSeen(t)
	}
	if t.leader != q.from {
		s.explain(append(s.election(t.leader, q.Term), s.election(q.from, q.Term)...), "%s and %s are both leader in term %d", t.leader, q.from, q.Term)
		s.fail("raft-one-leader", "%s and %s both lead in term %d: %s", t.leader, q.from, q.Term, q)
	}
	return t
}

// leaderSeen handles the first message of a new leader.
func (s *shard) leaderSeen(t *termState) {
	s.tap.reach("leader elected")
	if !s.hasElected(t.leader, t.term) {
		s.explain(s.election(t.leader, t.term), "%s is leader in term %d without the votes of a majority", t.leader, t.term)
		s.fail("raft-election", "%s leads in term %d with %s", t.leader, t.term, s.votesText(t.leader, t.term))
	}
	if s.voteWasSplit(t) {
		s.tap.reach("vote granted to another than the term's leader")
	}
	for term, old := range s.terms {
		if term < t.term && !old.deposed {
			old.deposed = true
			s.deposed(old, t)
		}
	}
	s.highest = max(s.highest, t.term)
}

func (s *shard) deposed(old, by *termState) {
	s.tap.reach("leader deposed")
	if old.leader == by.leader {
		s.tap.reach("leader elected again")
	}
	if old.lastSent > s.commit {
		s.tap.reach("leader deposed with entries that are not committed")
	}
	if old.committed == 0 {
		s.tap.reach("leader deposed before it committed anything")
	}
	if by.term > old.term+1 {
		s.tap.reach("term without a leader")
	}
}

// append checks the entries that a leader sends.
func (s *shard) append(c *connection, q *request) {
	t := s.termOf(q)
	if q.heartbeat() {
		s.tap.reach("heartbeat")
		if t.deposed {
			s.tap.reach("heartbeat of a deposed leader")
		}
		return
	}
	s.appendProbes(t, q)
	s.recordLeaderLog(t, q, q.PrevLogEntry, q.PrevLogTerm)
	index, term := q.PrevLogEntry, q.PrevLogTerm
	for _, e := range q.Entries {
		if e.Index != index+1 || e.Term < term || e.Term == 0 {
			s.fail("raft-log-matching", "entry %d (term %d) follows entry %d (term %d) in %s", e.Index, e.Term, index, term, q)
			return
		}
		if !isNewerThanMessage(q, e) {
			s.recordEntry(e, term, q)
		}
		s.recordLeaderLog(t, q, e.Index, e.Term)
		index, term = e.Index, e.Term
	}
	s.recordLeaderEntries(q)
	s.checkCommitIndex(c, t, q)
}

// isNewerThanMessage: hashicorp/raft reads the log for a message in a separate goroutine. If the
// leader is replaced at this time, the message can contain an old previous entry and new entries
// after it. This is an error only if a follower accepts them (G15), see appended.
func isNewerThanMessage(q *request, e *logEntry) bool {
	return e.Term > q.Term
}

// recordEntry reports two different entries with the same index and term, or the same entry after
// different ones.
func (s *shard) recordEntry(e *logEntry, previous uint64, q *request) {
	at := s.entries[e.Index]
	if at == nil {
		at = map[uint64]*sentEntry{}
		s.entries[e.Index] = at
	}
	k := at[e.Term]
	if k == nil {
		if len(at) > 0 {
			s.tap.reach("index used again in another term")
		}
		at[e.Term] = &sentEntry{entry: *e, previous: previous, by: q.from, at: s.tap.now}
		s.recordConfiguration(e)
		at[e.Term].commands = s.commandsOf(e)
		s.signalEntry("proposed", at[e.Term], q.from)
		return
	}
	if !k.entry.same(e) {
		s.explain([]proof{sendsEntry(e.Index, e.Term), s.tap.isCurrent}, "%s and %s sent different log entries with number %d and term %d", q.from, k.by, e.Index, e.Term)
		s.fail("raft-log-matching", "two entries at index %d and term %d: type %d with %d bytes sent by %s, type %d with %d bytes in %s", e.Index, e.Term, k.entry.Type, len(k.entry.Data), k.by, e.Type, len(e.Data), q)
	}
	if k.previous != previous {
		s.fail("raft-log-matching", "before entry %d (term %d) is an entry of term %d as sent by %s, and one of term %d in %s", e.Index, e.Term, k.previous, k.by, previous, q)
	}
}

// recordLeaderLog saves that the leader's log has this entry, and reports it if the leader has sent
// a different one before.
func (s *shard) recordLeaderLog(t *termState, q *request, index, term uint64) {
	if index == 0 || term > t.term { // a later leader has already changed the log
		return
	}
	if old, ok := t.log[index]; ok && old != term {
		if s.senderMayHaveNewTerm(q) {
			return
		}
		s.fail("raft-append-only", "%s, which leads in term %d, had an entry of term %d at index %d and has one of term %d: %s", q.from, q.Term, old, index, term, q)
	}
	t.log[index] = term
	t.lastSent = max(t.lastSent, index)
	if d, ok := s.committed[index]; ok && d.term != term && t.term > d.leaderTerm {
		s.explain([]proof{storesEntry("", index, d.leaderTerm), s.tap.isCurrent}, "The leader %s has another log entry %d than the one that was committed", q.from, index)
		s.fail("raft-committed-changed", "entry %d of term %d was committed in term %d, and the leader of term %d has one of term %d there: %s", index, d.term, d.leaderTerm, t.term, term, q)
	}
}

// recordLeaderEntries: a leader stores entries before it sends them, and counts itself for the
// majority.
func (s *shard) recordLeaderEntries(q *request) {
	n := s.node(q.from)
	if s.senderMayHaveNewTerm(q) {
		return
	}
	for _, e := range q.Entries {
		if e.Term == q.Term {
			n.hold(e.Index, e.Term, q.Term)
		} else if e.Term < q.Term {
			n.hold(e.Index, e.Term, q.Term-1) // it had the entry when it was elected
		}
	}
}

// senderMayHaveNewTerm reports whether the sender may know a later term. Then the entries in its
// message may already come from a later leader, see isNewerThanMessage.
func (s *shard) senderMayHaveNewTerm(q *request) bool {
	n := s.node(q.from)
	later := func(asked *request) bool { return asked.Term > q.Term }
	return n.repliedTerm > q.Term || slices.ContainsFunc(n.pending, later) || slices.ContainsFunc(n.orphans, later)
}

// checkLaterLeaders: the package may find out that an entry is committed only after later leaders
// have sent messages. They must have the entry too.
func (s *shard) checkLaterLeaders(index, term uint64, t *termState) {
	if t.term >= s.highest {
		return
	}
	var first *termState
	for _, later := range s.terms {
		if have, ok := later.log[index]; ok && have != term && later.term > t.term && (first == nil || later.term < first.term) {
			first = later
		}
	}
	if first != nil {
		s.fail("raft-committed-changed", "entry %d of term %d was committed in term %d, and the leader of term %d has one of term %d there", index, term, t.term, first.term, first.log[index])
	}
}

// checkCommitIndex: a leader's commit index must not be higher than what it had learnt as a
// follower, or what a majority has acknowledged in its own term.
func (s *shard) checkCommitIndex(c *connection, t *termState, q *request) {
	told := q.LeaderCommitIndex
	defer func() { s.node(q.to).commitIndex = max(s.node(q.to).commitIndex, told) }()
	if told == 0 {
		return
	}
	s.recordCommitIndex(told)
	if c.commit.term == q.Term && told < c.commit.index {
		s.fail("raft-commit", "the commit index goes back from %d: %s", c.commit.index, q)
	}
	c.commit.term, c.commit.index = q.Term, told
	if told > s.node(q.from).commitIndex {
		s.advance(t) // after the removal of a voter, a majority may have more without a new reply
	}
	if told <= s.node(q.from).commitIndex || s.committedInEarlierTerm(t, told) {
		return
	}
	have := s.majority(t)
	if term := t.log[told]; told <= have && term != t.term {
		s.fail("raft-commit", "entry %d of term %d is committed by counting, which only entries of the leader's own term may be: %s", told, term, q)
		return
	}
	if !s.commitsAfterChange(t, told) {
		s.fail("raft-commit", "a majority has entries up to %d only: %s", have, q)
	}
}

// commitsAfterChange reports whether an entry is committed if the leader has removed a voter or
// given a learner a vote, and not sent this change yet. Either makes a majority easier to reach
// only if the number of voters was even.
func (s *shard) commitsAfterChange(t *termState, index uint64) bool {
	members := s.configurationOf(t)
	if len(members.voters)%2 == 1 {
		return false
	}
	for replica := range t.acknowledged {
		more := &configuration{voters: append(slices.Clone(members.voters), replica)}
		if !slices.Contains(members.voters, replica) && index <= s.acknowledgedBy(t, more, more.quorum()) {
			return true
		}
	}
	return index <= s.acknowledgedBy(t, members, members.quorum()-1)
}

// committedInEarlierTerm reports whether the leader may have committed an entry when it led before,
// by a change of the voters just before it lost its leadership. It keeps its commit index then.
func (s *shard) committedInEarlierTerm(t *termState, index uint64) bool {
	for _, old := range s.terms {
		isOwnEntry := old.leader == t.leader && old.term < t.term && old.log[index] == old.term
		if isOwnEntry && (index <= s.majority(old) || s.commitsAfterChange(old, index)) {
			return true
		}
	}
	return false
}

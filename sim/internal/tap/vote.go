package tap

import (
	"bytes"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// voteRequested handles a vote request. A node that asks for votes also votes for itself.
func (s *shard) voteRequested(q *request) {
	n := s.known.node(q.from)
	if q.LeadershipTransfer && !n.candidateIn[q.Term] {
		s.checkElectionWithoutPreVote(n, q)
	}
	n.candidateIn[q.Term] = true
	if _, begun := s.known.elections[q.Term]; !begun {
		s.known.elections[q.Term] = s.report.now
	}
	s.report.reach("vote asked for")
	if q.LeadershipTransfer {
		s.report.reach("vote asked for in a leadership transfer")
	}
	if s.vote(n, q.Term, q.from, q) {
		s.countCandidates(q)
	}
	if mine := n.certainEnd(q.Term); !(position{q.LastLogIndex, q.LastLogTerm}).upToDate(mine) {
		s.report.explain([]proof{hasEntry(q.from, mine.index, mine.term), s.report.isCurrent},
			"%s has lost log entry %d, which it had acknowledged", q.from, mine.index)
		s.fail("raft-forgot", "the candidate had acknowledged entries up to %d (term %d): %s", mine.index, mine.term, q)
	}
}

// checkElectionWithoutPreVote checks that a leader has asked for the election, or that a majority
// suspects the leader (rule F3). It accepts a majority of any configuration, because the candidate
// may not know the newest configuration.
func (s *shard) checkElectionWithoutPreVote(n *node, q *request) {
	suspicious := 1 + len(n.suspectsWith[q.Term-1])
	isMajority := func(c *configuration) bool { return suspicious >= c.quorum() }
	switch {
	case q.Term == firstElection:
	case slices.ContainsFunc(s.known.configurations, isMajority):
		s.report.reach("election because a majority suspects the leader")
	case n.unusedTimeoutNows > 0:
		n.unusedTimeoutNows--
	default:
		s.fail("raft-disruption", "only %d voters suspect the leader, and no leader has asked for this election: %s",
			suspicious, q)
	}
}

// vote records a vote and reports a second one in the same term. It returns whether this is the
// node's first vote in the term.
func (s *shard) vote(n *node, term uint64, candidate string, q *request) bool {
	s.known.votes[voteGiven{term, n.name, candidate}] = true
	if old, ok := n.votes[term]; ok {
		if old != candidate {
			s.report.explainSecondVote(n.name, old, candidate, term)
			s.fail("raft-vote-twice", "%s voted for %s in term %d and votes for %s: %s",
				n.name, old, term, candidate, q)
		}
		return false
	}
	n.votes[term], n.lastVoteTerm = candidate, max(n.lastVoteTerm, term)
	return true
}

// countCandidates counts the candidates of the term.
func (s *shard) countCandidates(q *request) {
	n := 0
	for _, other := range s.known.nodes {
		if other.votes[q.Term] == other.name {
			n++
		}
	}
	if n > 1 {
		s.report.reach("vote split: several candidates in one term")
	}
	if t := s.known.terms[q.Term-1]; q.Term > 0 && t == nil && s.known.nodes[q.from].votes[q.Term-1] == q.from {
		s.report.reach("election lost and tried again")
	}
}

// voted handles the reply to a request for a vote.
func (s *shard) voted(q *request, a *reply) {
	n := s.known.node(q.to)
	claim := position{q.LastLogIndex, q.LastLogTerm}
	if !a.Granted {
		s.report.reach("vote denied")
		switch mine := n.certainEnd(0); {
		case a.Term > q.Term:
			s.report.reach("candidate of an old term denied")
		case n.votes[q.Term] != "" && n.votes[q.Term] != q.from:
			s.report.reach("vote denied because it was given to another")
		case !claim.upToDate(mine):
			s.report.reach("candidate lost a vote to a stale log")
		case a.Term < q.Term:
			s.report.reach("vote denied for a leader that is known")
		}
		return
	}
	s.report.reach("vote granted")
	s.message(VoteGranted, q.to, q.from)
	if a.Term != q.Term {
		s.fail("raft-reply", "vote granted with term %d to %s", a.Term, q)
	}
	if t := s.known.terms[q.Term]; t != nil && t.leader != q.from {
		s.report.reach("vote granted to another than the term's leader")
	}
	s.vote(n, q.Term, q.from, q)
	// A learner votes for every candidate, whatever its log (raftguard G9). That is safe because no
	// entry was committed with the learner's help.
	if mine := n.certainEnd(q.Term); !claim.upToDate(mine) && mine.index >= s.known.votesSince(n.name) {
		s.report.explain([]proof{
			hasEntry(q.to, mine.index, mine.term), asksForVote(q.to, q.from, q.Term), s.report.isCurrent,
		},
			"%s voted for %s, whose log is older than its own: it ends at entry %d of term %d, "+
				"not at entry %d of term %d",
			q.to, q.from, claim.index, claim.term, mine.index, mine.term)
		s.fail("raft-vote-stale", "granted by a node that had acknowledged entries up to %d (term %d): %s",
			mine.index, mine.term, q)
	}
	c := s.known.committedConfiguration()
	if s.known.leads(q.from, q.Term) && s.known.votesFor(c, q.from, q.Term) > c.quorum() {
		s.report.reach("vote granted after the election was won")
	}
	s.compareDisk(q.to)
}

func (s *shard) preVoted(q *request, a *reply) {
	if a.Granted {
		s.report.reach("pre-vote granted")
		return
	}
	s.report.reach("pre-vote denied")
	if !(position{q.LastLogIndex, q.LastLogTerm}).upToDate(s.known.node(q.to).certainEnd(0)) {
		s.report.reach("pre-vote denied to a stale log")
	}
}

// install checks the description of a snapshot that a leader sends.
func (s *shard) install(q *request) {
	t := s.termOf(q)
	s.report.reach("InstallSnapshot sent")
	s.announced(t, q.LastLogIndex)
	if q.LastLogIndex > s.known.commit {
		s.advance(t) // see checkCommitIndex
	}
	if last := q.LastLogIndex; last > max(s.known.commit, 1) && !s.known.commitsAfterChange(t, last) &&
		!s.known.committedInEarlierTerm(t, last) {
		s.fail("raft-snapshot", "only entries up to %d are committed: %s", s.known.commit, q)
	} else if d, ok := s.known.committed[q.LastLogIndex]; ok && d.term != q.LastLogTerm {
		s.fail("raft-snapshot", "entry %d was committed with term %d: %s", q.LastLogIndex, d.term, q)
	}
	s.recordLeaderLog(t, q, q.LastLogIndex, q.LastLogTerm)
	if q.LastLogIndex <= s.known.node(q.to).last() {
		s.report.reach("late InstallSnapshot: the follower has more")
	}
}

// Snapshot is a snapshot that was sent completely. State must equal the state after the log entries
// up to Index.
type Snapshot struct {
	Index, Term uint64
	State       *store.View
}

// snapshotSent decodes the snapshot.
func (s *shard) snapshotSent(in *incoming) {
	s.report.reach("snapshot sent as a whole")
	m := store.New()
	if err := m.Restore(bytes.NewReader(in.data)); err != nil {
		s.fail("raft-snapshot", "its content cannot be restored: %v: %s", err, in.q)
		return
	}
	if m.View().Index() > in.q.LastLogIndex {
		s.fail("raft-snapshot", "its state machine stands at entry %d: %s", m.View().Index(), in.q)
	}
	s.known.snapshots = append(s.known.snapshots, Snapshot{in.q.LastLogIndex, in.q.LastLogTerm, m.View()})
}

// Snapshots lists the snapshots that were sent completely, the oldest first.
func (t *Tap) Snapshots(shard wire.Shard) []Snapshot { return t.shards.get(shard).known.snapshots }

package tap

import (
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// shard checks each message of one shard against what is known about it.
type shard struct {
	number wire.Shard
	known  *raftState
	report *reporter
}

// shardSet has the shards that were seen so far.
type shardSet struct {
	byNumber map[wire.Shard]*shard
	report   *reporter
}

func newShard(report *reporter, number wire.Shard, voters []string) *shard {
	return &shard{number: number, report: report, known: &raftState{
		configurations: []*configuration{{voters: voters}},
		nodes:          map[string]*node{},
		progress:       map[string]*progress{},
		entries:        map[uint64]map[uint64]*sentEntry{},
		terms:          map[uint64]*termState{},
		votes:          map[voteGiven]bool{},
		committed:      map[uint64]committedEntry{},
		elections:      map[uint64]timeline.Time{},
	}}
}

func (s *shard) fail(oracle, format string, a ...any) {
	s.report.explanation.shard = &s.number
	s.report.fail(oracle, fmt.Sprintf("shard %d: ", s.number)+fmt.Sprintf(format, a...))
	s.report.explanation = explanation{}
}

func (s *shard) started(name string) {
	n := s.known.node(name)
	s.readLeaderDisks()
	if n.starts > 0 {
		s.report.reach("node restarted")
		if t := s.known.terms[s.known.highest]; t != nil && t.leader == name {
			s.report.reach("leader restarted")
		}
		if _, asks := n.votes[n.term]; asks && n.votes[n.term] == name && !s.known.leads(name, n.term) {
			s.report.reach("candidate restarted")
		}
	}
	n.started(func(term uint64) bool { return s.known.leads(name, term) })
}

// requested is called for each request when it is sent.
func (s *shard) requested(c *connection, q *request) {
	s.checkRemoved(q.from, q)
	s.known.recordProgress(q)
	if q.kind != requestPreVote && q.kind != timeoutNow {
		s.checkTerm(q.from, q.Term, q.String())
	}
	switch q.kind {
	case appendEntries:
		s.append(c, q)
	case requestVote:
		s.voteRequested(q)
	case installSnapshot:
		s.install(q)
	case timeoutNow:
		s.report.reach("leadership transfer asked for (TimeoutNow)")
		s.known.node(q.to).gotTimeoutNow = true
		s.known.node(q.to).unusedTimeoutNows++
	case requestPreVote:
		s.report.reach("pre-vote asked for")
		s.known.node(q.from).preVoteIn[q.Term] = true
	}
	to := s.known.node(q.to)
	if what, ok := s.known.messageOf(q); ok {
		s.message(what, q.from, q.to)
	}
	q.minReplyTerm = to.repliedTerm
	q.wrongDisk = s.known.wrongDisk(q) // must be set now, because the disk may change before the reply
	to.pending = append(to.pending, q)
}

// replied is called for each reply when it is sent. r is nil if there was only an error.
func (s *shard) replied(c *connection, q *request, r *reply, problem string) {
	n := s.known.node(q.to)
	n.answered(q)
	if r != nil && q.wrongDisk != "" {
		s.fail("raft-wrong-disk", "%s has another disk than it joined with, and takes part: %s was answered",
			q.wrongDisk, q)
	}
	if problem != "" {
		s.report.reach("request answered by an error")
	}
	if r == nil {
		n.mayTruncate(q)
		return
	}
	s.checkRemoved(q.to, q)
	if q.kind == requestPreVote { // the term in a pre-vote reply is not the voter's own term
		s.preVoted(q, r)
		return
	}
	if q.kind == timeoutNow {
		return
	}
	s.checkTerm(q.to, r.Term, "the reply to "+q.String())
	if r.Term < c.replied {
		s.fail("raft-term-back", "%s replied with term %d and then, on the same connection, with %d to %s",
			q.to, c.replied, r.Term, q)
	}
	if r.Term < q.minReplyTerm {
		s.fail("raft-term-back", "%s had replied with term %d before it was asked, and replies with %d to %s",
			q.to, q.minReplyTerm, r.Term, q)
	}
	c.replied = max(c.replied, r.Term)
	n.repliedWith(r.Term)
	switch q.kind {
	case appendEntries, installSnapshot:
		s.appended(q, r)
	case requestVote:
		s.voted(q, r)
	}
	n.mayTruncate(q)
}

// checkTerm checks that a node does not send a lower term than it had sent before its last start.
// It does not compare the messages since that start with each other, because the node's goroutines
// may send them out of order.
func (s *shard) checkTerm(name string, term uint64, in string) {
	n := s.known.node(name)
	if term < n.termBeforeStart {
		s.report.explain([]proof{namesTerm(name, n.termBeforeStart), s.report.isCurrent},
			"%s went back from term %d to term %d after a restart", name, n.termBeforeStart, term)
		s.fail("raft-term-back", "%s names term %d after its restart and named %d before: %s",
			name, term, n.termBeforeStart, in)
	}
	if term > n.term+3 && n.term > 0 {
		s.report.reach("term jumped by more than 3")
	}
	n.term = max(n.term, term)
}

// firstVoters returns the initial voters of a shard. A shard created by a split begins with the
// voters that its parent had at the split entry.
func (ss *shardSet) firstVoters(number wire.Shard) []string {
	if voters, first := ss.report.config.Voters[number]; first {
		return slices.Clone(voters)
	}
	for _, other := range slices.Sorted(maps.Keys(ss.byNumber)) {
		parent := ss.byNumber[other]
		parent.readLeaderDisks()
		if index := parent.known.splitInto(number); index > 0 {
			return slices.Clone(parent.known.committedConfigurationBefore(index).voters)
		}
	}
	return nil
}

// message calls Config.Message.
func (s *shard) message(what Message, from, to string) {
	s.report.signal("raft "+what.Sender(), int(s.number), from, to)
	if s.report.config.Message != nil {
		s.report.config.Message(what, s.number, from, to)
	}
}

// checkRemoved reports a message of a replica that was deleted.
func (s *shard) checkRemoved(name string, in *request) {
	if s.known.node(name).removed {
		s.fail("raft-removed", "%s was removed and deleted, and takes part again: %s", name, in)
	}
}

func (ss *shardSet) get(number wire.Shard) *shard {
	s := ss.byNumber[number]
	if s == nil {
		s = newShard(ss.report, number, ss.firstVoters(number))
		ss.byNumber[number] = s
	}
	return s
}

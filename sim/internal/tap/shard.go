package tap

import (
	"fmt"

	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// shard is what is known about one shard.
type shard struct {
	tap    *Tap
	number uint32
	nodes  map[string]*node // by id of the replica

	configurations []*configuration     // all that were sent; the first one is that of the start
	progress       map[string]*progress // by id of the replica

	entries   map[uint64]map[uint64]*sentEntry // by index and term
	terms     map[uint64]*termState            // by term
	elections map[uint64]timeline.Time         // by term: when a vote was first asked for
	// all votes, including those of nodes that have lost their disk since
	votes         map[voteGiven]bool
	committed     map[uint64]committedEntry // by index
	commit        uint64                    // highest index committed
	commitIndexes []commitIndexAt           // commit indexes that leaders sent, by time
	snapshots     []Snapshot
	highest       uint64 // highest term that had a leader
}

// voteGiven is a vote, possibly of a candidate for itself.
type voteGiven struct {
	term             uint64
	voter, candidate string
}

// committedEntry has the term of a committed entry, and the term of the leader that committed it.
type committedEntry struct{ term, leaderTerm uint64 }

// termState is what is known about a term with a leader.
type termState struct {
	term         uint64
	leader       string
	log          map[uint64]uint64 // terms of the entries that its leader sent, by index
	acknowledged map[string]uint64 // by follower: the last index that it acknowledged
	contacted    map[string]bool   // by follower: whether the leader has sent it something
	committed    uint64            // last index committed in this term
	deposed      bool              // a later leader has sent something
	lastSent     uint64            // highest index in log
}

func newShard(t *Tap, number uint32) *shard {
	return &shard{
		tap: t, number: number, configurations: []*configuration{{voters: t.firstVoters(number)}}, nodes: map[string]*node{}, progress: map[string]*progress{},
		entries: map[uint64]map[uint64]*sentEntry{}, terms: map[uint64]*termState{}, votes: map[voteGiven]bool{}, committed: map[uint64]committedEntry{},
		elections: map[uint64]timeline.Time{},
	}
}

func (s *shard) fail(oracle, format string, a ...any) {
	s.tap.explanation.shard = &s.number
	s.tap.fail(oracle, fmt.Sprintf("shard %d: ", s.number)+fmt.Sprintf(format, a...))
	s.tap.explanation = explanation{}
}

func (s *shard) node(name string) *node {
	n := s.nodes[name]
	if n == nil {
		n = newNode(name, s.previous)
		s.nodes[name] = n
	}
	return n
}

// previous returns the term of the entry before the one with this index and term, as any leader has
// sent it.
func (s *shard) previous(index, term uint64) (uint64, bool) {
	k := s.entries[index][term]
	if k == nil {
		return 0, false
	}
	return k.previous, true
}

func (s *shard) started(name string) {
	n := s.node(name)
	if n.starts > 0 {
		s.tap.reach("node restarted")
		if t := s.terms[s.highest]; t != nil && t.leader == name {
			s.tap.reach("leader restarted")
		}
		if _, asks := n.votes[n.term]; asks && n.votes[n.term] == name && !s.leads(name, n.term) {
			s.tap.reach("candidate restarted")
		}
	}
	n.started(func(term uint64) bool { return s.leads(name, term) })
}

// requested is called for each request when it is sent.
func (s *shard) requested(c *connection, q *request) {
	s.checkRemoved(q.from, q)
	s.recordProgress(q)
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
		s.tap.reach("leadership transfer asked for (TimeoutNow)")
		s.node(q.to).gotTimeoutNow = true
	case requestPreVote:
		s.tap.reach("pre-vote asked for")
		s.node(q.from).preVoteIn[q.Term] = true
	}
	to := s.node(q.to)
	if what, ok := s.messageOf(q); ok {
		s.message(what, q.from, q.to)
	}
	q.minReplyTerm = to.repliedTerm
	q.wrongDisk = s.wrongDisk(q) // must be set now, because the disk may change before the reply
	to.pending = append(to.pending, q)
}

// replied is called for each reply when it is sent. r is nil if there was only an error.
func (s *shard) replied(c *connection, q *request, r *reply, problem string) {
	n := s.node(q.to)
	n.answered(q)
	if r != nil && q.wrongDisk != "" {
		s.fail("raft-wrong-disk", "%s has another disk than it joined with, and takes part: %s was answered", q.wrongDisk, q)
	}
	if problem != "" {
		s.tap.reach("request answered by an error")
	}
	if r == nil {
		n.mayTruncate(q)
		return
	}
	s.checkRemoved(q.to, q)
	if q.kind == requestPreVote { // its term is not that of the voter
		s.preVoted(q, r)
		return
	}
	if q.kind == timeoutNow {
		return
	}
	s.checkTerm(q.to, r.Term, "the reply to "+q.String())
	if r.Term < c.replied {
		s.fail("raft-term-back", "%s replied with term %d and then, on the same connection, with %d to %s", q.to, c.replied, r.Term, q)
	}
	if r.Term < q.minReplyTerm {
		s.fail("raft-term-back", "%s had replied with term %d before it was asked, and replies with %d to %s", q.to, q.minReplyTerm, r.Term, q)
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

// checkTerm checks that a node does not send a lower term than before its last start. Since the
// start, its goroutines may send messages in another order.
func (s *shard) checkTerm(name string, term uint64, in string) {
	n := s.node(name)
	if term < n.termBeforeStart {
		s.explain([]proof{namesTerm(name, n.termBeforeStart), s.tap.isCurrent}, "%s went back from term %d to term %d after a restart", name, n.termBeforeStart, term)
		s.fail("raft-term-back", "%s names term %d after its restart and named %d before: %s", name, term, n.termBeforeStart, in)
	}
	if term > n.term+3 && n.term > 0 {
		s.tap.reach("term jumped by more than 3")
	}
	n.term = max(n.term, term)
}

// orphaned counts requests that were never answered.
func (s *shard) orphaned(list []*request) {
	for _, q := range list {
		s.node(q.to).orphan(q)
	}
}

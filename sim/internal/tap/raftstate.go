package tap

import (
	"slices"

	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// raftState is what the messages have shown of one Raft group. It reports nothing.
type raftState struct {
	nodes map[string]*node // by id of the replica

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
	starts       int               // of the leader's node, when the term began
	replicated   uint64            // last index that a majority has, if the leader has synced it
	synced       uint64            // last index that the leader is known to have synced
	committed    uint64            // last index committed in this term
	deposed      bool              // a later leader has sent something
	lastSent     uint64            // highest index in log
}

// majority is the highest index that a majority has acknowledged in the term.
func (s *raftState) majority(t *termState) uint64 {
	c := s.configurationOf(t)
	return s.acknowledgedBy(t, c, c.quorum())
}

// majorityOfFollowers is like majority, but the leader does not count.
func (s *raftState) majorityOfFollowers(t *termState) uint64 {
	c := s.configurationOf(t)
	if slices.Contains(c.voters, t.leader) {
		return s.acknowledgedBy(t, c, c.quorum()+1)
	}
	return s.majority(t)
}

// acknowledgedBy is the highest index that this number of voters has acknowledged in the term. The
// leader counts too.
func (s *raftState) acknowledgedBy(t *termState, c *configuration, need int) uint64 {
	var acks []uint64
	for _, v := range c.voters {
		if v != t.leader {
			acks = append(acks, t.acknowledged[v])
		}
	}
	slices.Sort(acks)
	slices.Reverse(acks)
	if slices.Contains(c.voters, t.leader) {
		need--
	}
	if need < 1 || need > len(acks) {
		return 0
	}
	return acks[need-1]
}

// mayHaveLeft reports whether a leader may know a later term. Then the entries in its messages may
// already come from a later leader, see isNewerThanMessage.
func (s *raftState) mayHaveLeft(leader string, term uint64) bool {
	n := s.node(leader)
	later := func(asked *request) bool { return asked.Term > term }
	return n.repliedTerm > term || slices.ContainsFunc(n.pending, later) || slices.ContainsFunc(n.orphans, later)
}

// commitsAfterChange reports whether an entry is committed if the leader has removed a voter or
// given a learner a vote, and not sent this change yet. Either makes a majority easier to reach
// only if the number of voters was even.
func (s *raftState) commitsAfterChange(t *termState, index uint64) bool {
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
func (s *raftState) committedInEarlierTerm(t *termState, index uint64) bool {
	for _, old := range s.terms {
		isOwnEntry := old.leader == t.leader && old.term < t.term && old.log[index] == old.term
		if isOwnEntry && (index <= s.majority(old) || s.commitsAfterChange(old, index)) {
			return true
		}
	}
	return false
}

// recordProgress is called for each request, before its commit index is recorded.
func (s *raftState) recordProgress(q *request) {
	p := s.progress[q.to]
	if p == nil {
		p = &progress{}
		if n := len(s.commitIndexes); n > 0 {
			p.needed = s.commitIndexes[n-1].index
		}
		s.progress[q.to] = p
	}
	if q.kind == installSnapshot || q.kind == appendEntries && q.PrevLogEntry <= p.sent {
		p.sent = max(p.sent, q.end().index)
	}
}

// configurationsBefore lists the configurations that come before c in its log, the newest first. It
// ends at an entry that was never sent. It follows the entries, because a leader may know earlier
// than this package that a change is committed.
func (s *raftState) configurationsBefore(c *configuration) (list []*configuration) {
	for index, term := c.index, c.term; index > 1; {
		previous, known := s.previous(index, term)
		if !known {
			return list
		}
		index, term = index-1, previous
		if index == 1 {
			return append(list, s.configurations[0])
		}
		if at := slices.IndexFunc(s.configurations, func(old *configuration) bool { return old.index == index && old.term == term }); at >= 0 {
			list = append(list, s.configurations[at])
		}
	}
	return nil
}

// wrongDisk returns the name of the sender or receiver if it has a wrong disk, or "".
func (s *raftState) wrongDisk(q *request) string {
	for _, name := range []string{q.from, q.to} {
		if s.node(name).wrongDisk {
			return name
		}
	}
	return ""
}

// mayBeCandidate: a node asks for votes only after pre-votes, unless it is alone, has received
// TimeoutNow, or calls the first election of its shard.
func (s *raftState) mayBeCandidate(n *node, term uint64) bool {
	const firstElection = 2
	return term == firstElection || n.preVoteIn[term] || n.candidateIn[term] || n.gotTimeoutNow || slices.ContainsFunc(s.configurations, func(c *configuration) bool { return len(c.voters) == 1 })
}

// leads reports whether the node has sent messages as leader of the term.
func (s *raftState) leads(name string, term uint64) bool {
	t := s.terms[term]
	return t != nil && t.leader == name
}

func (s *raftState) node(name string) *node {
	n := s.nodes[name]
	if n == nil {
		n = newNode(name, s.previous)
		s.nodes[name] = n
	}
	return n
}

// previous returns the term of the entry before the one with this index and term, as any leader has
// sent it.
func (s *raftState) previous(index, term uint64) (uint64, bool) {
	k := s.entries[index][term]
	if k == nil {
		return 0, false
	}
	return k.previous, true
}

// orphaned counts requests that were never answered.
func (s *raftState) orphaned(list []*request) {
	for _, q := range list {
		s.node(q.to).orphan(q)
	}
}

// voteWasSplit reports whether a node voted for another candidate than the later leader and itself.
// This needs at least four nodes.
func (s *raftState) voteWasSplit(t *termState) bool {
	for b := range s.votes {
		if b.term == t.term && b.candidate != t.leader && b.candidate != b.voter {
			return true
		}
	}
	return false
}

// votesFor counts the known votes for a candidate in a term. A vote still counts if its node loses
// its disk afterwards.
func (s *raftState) votesFor(c *configuration, candidate string, term uint64) (votes int) {
	for _, v := range c.voters {
		if s.votes[voteGiven{term, v, candidate}] {
			votes++
		}
	}
	return votes
}

package tap

import (
	"slices"

	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// raftState is what the messages have revealed about one Raft group. It only keeps state; the type
// shard reports the failures.
type raftState struct {
	nodes map[string]*node // by id of the replica

	configurations []*configuration     // all that were sent, preceded by the initial configuration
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
	starts       int               // how often the leader had been started when the term began
	replicated   uint64            // last index that a majority has, assuming that the leader has synced it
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

// acknowledgedBy returns the highest index that need voters of c have acknowledged in the term. The
// leader, if it is a voter, counts as having acknowledged everything.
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

// mayHaveLeft reports whether the leader of term may already know of a later term. If so, the
// entries in its messages may come from a later leader; see isNewerThanMessage.
func (s *raftState) mayHaveLeft(leader string, term uint64) bool {
	n := s.node(leader)
	later := func(asked *request) bool { return asked.Term > term }
	return n.repliedTerm > term || slices.ContainsFunc(n.pending, later) || slices.ContainsFunc(n.orphans, later)
}

// commitsAfterChange reports whether the entry at index would be committed if the leader had
// removed a voter or promoted a learner. The tap must allow for this, because a leader uses a new
// configuration before it sends it. Either change makes a majority easier to reach only if the
// number of voters was even.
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

// committedInEarlierTerm reports whether the leader of t may have committed the entry at index in
// an earlier term in which it led, for example through a change of the voters just before it lost
// its leadership. A node keeps its commit index when it steps down, so it may announce that index
// now.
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
	if q.kind == installSnapshot || (q.kind == appendEntries && q.PrevLogEntry <= p.sent) {
		p.sent = max(p.sent, q.end().index)
	}
}

// configurationsBefore lists the configurations that precede c in its log, newest first. The list
// ends early at an entry that was never sent. The function follows the chain of entries instead of
// using the committed log, because a leader may know that a change is committed before the tap
// does.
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
		at := slices.IndexFunc(s.configurations, func(old *configuration) bool {
			return old.index == index && old.term == term
		})
		if at >= 0 {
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

// firstElection is the term of the first leader of a shard.
const firstElection = 2

// mayBeCandidate reports whether node n may have been a candidate in the term. A node asks for
// votes only after it has asked for pre-votes, unless it is the only voter, has received
// TimeoutNow, suspects its leader together with others, or starts the first election of its shard.
func (s *raftState) mayBeCandidate(n *node, term uint64) bool {
	return term == firstElection || n.preVoteIn[term] || n.candidateIn[term] || n.gotTimeoutNow ||
		len(n.suspectsWith[term-1]) > 0 ||
		slices.ContainsFunc(s.configurations, func(c *configuration) bool { return len(c.voters) == 1 })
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

// orphaned records that the requests will never be answered, because their connection has ended.
func (s *raftState) orphaned(list []*request) {
	for _, q := range list {
		s.node(q.to).orphan(q)
	}
}

// voteWasSplit reports whether any node voted in the term for a candidate other than itself and the
// eventual leader. This needs at least four nodes.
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

package tap

import (
	"fmt"

	"github.com/kvorum/kvorum/film"
	"github.com/kvorum/kvorum/nodedisk"
	"github.com/kvorum/kvorum/sim/timeline"
	"github.com/kvorum/kvorum/sim/vnet"
)

// Config of a Tap. Only Fail and Voters are needed.
type Config struct {
	// Fail is called for each error, with the name of the oracle and a description. A single bug
	// can cause hundreds of calls.
	Fail func(oracle, detail string)
	// Voters lists the replicas that each of the first shards begins with: these have the names of
	// their nodes. Later shards are made by splits, which the log of their parent shows.
	Voters map[uint32][]string
	// PeerPort is the port of the Raft connections; all others are of clients. Default 7080.
	PeerPort int
	// Message, if not nil, is called for each message when it is sent.
	Message func(what Message, shard uint32, from, to string)
	// Durable returns the part of a replica's folder that would survive a power loss now. It is
	// slow, so it is called only for one in DurableEvery acknowledgements. nil: never.
	Durable func(shard uint32, node string) (nodedisk.Image, error)
	// DurableEvery: 1 checks each acknowledgement, 0 means the default of 256.
	DurableEvery int
}

// Tap reads the Raft connections of a network. It implements vnet.Tap. It is not safe for
// concurrent use.
type Tap struct {
	config      Config
	decoder     *decoder
	connections map[uint64]*connection
	clients     map[uint64]*clientConnection
	calls       []*Call
	keys        tlsKeys
	shards      map[uint32]*shard
	lostData    map[string]bool // nodes whose disk was ever damaged
	failed      map[string]int
	reached     map[string]int
	acks        int           // number of acknowledgements so far
	now         timeline.Time // time of the current message
	messages    []*film.Message
	current     *film.Message // the one that is being checked, or nil
	explanation explanation
}

var _ vnet.Tap = (*Tap)(nil)

// New returns a Tap. It must see all data of the network from the start.
func New(c Config) *Tap {
	if c.PeerPort == 0 {
		c.PeerPort = 7080
	}
	if c.DurableEvery == 0 {
		c.DurableEvery = 256
	}
	t := &Tap{config: c, decoder: newDecoder(), connections: map[uint64]*connection{}, clients: map[uint64]*clientConnection{}, keys: tlsKeys{}, shards: map[uint32]*shard{}, lostData: map[string]bool{}, failed: map[string]int{}, reached: map[string]int{}}
	return t
}

// Opened implements vnet.Tap.
func (t *Tap) Opened(number uint64, _, _ *vnet.Host, port int, _ timeline.Time) {
	t.open(number, port)
}

func (t *Tap) open(number uint64, port int) {
	if port == t.config.PeerPort {
		t.connections[number] = newConnection(t)
	} else {
		t.clients[number] = &clientConnection{}
	}
}

// Sent implements vnet.Tap.
func (t *Tap) Sent(number uint64, back bool, b []byte, at timeline.Time) {
	t.now = at
	if c := t.connections[number]; c != nil {
		c.sentBytes(back, b)
	} else if c := t.clients[number]; c != nil {
		c.sentBytes(t, back, b)
	}
	t.current = nil
}

// message calls Config.Message.
func (s *shard) message(what Message, from, to string) {
	if s.tap.config.Message != nil {
		s.tap.config.Message(what, s.number, from, to)
	}
}

// Arrived implements vnet.Tap.
func (t *Tap) Arrived(number uint64, back bool, b []byte, at timeline.Time) {
	c := t.connections[number]
	switch {
	case c == nil:
		return
	case c.tls != nil:
		c.cameEncrypted(back, len(b))
	case back:
		c.back.came(len(b))
	default:
		c.there.came(len(b))
	}
	c.there.recordArrivals(at)
	c.back.recordArrivals(at)
}

// Closed implements vnet.Tap.
func (t *Tap) Closed(number uint64, _ timeline.Time) {
	delete(t.clients, number)
	if c := t.connections[number]; c != nil {
		c.closed()
		delete(t.connections, number)
	}
}

// Started must be called at each start of a node, before it sends anything. Its promises stay, and
// requests that it has not answered are no longer executed.
func (t *Tap) Started(shard uint32, node string) {
	for _, replica := range t.shard(shard).replicasOn(node) {
		t.shard(shard).started(replica)
	}
}

// Forget removes all promises of a node. Call it when a fault has destroyed durable data of the
// node (an empty disk, an old copy, a sync without effect). The shard may then lose data.
func (t *Tap) Forget(shard uint32, node string) {
	t.lostData[node] = true // for all shards: a later split hands the lost ids to a new one
	for _, replica := range t.shard(shard).replicasOn(node) {
		t.shard(shard).node(replica).forget()
	}
}

// SetWrongDisk says whether the node's disk is empty or belongs to another node. The replicas that
// it has had so far must not take part, because they do not know their promises. After an empty
// disk it may get new ones.
func (t *Tap) SetWrongDisk(shard uint32, node string, outcast bool) {
	for _, replica := range t.shard(shard).replicasOn(node) {
		t.shard(shard).node(replica).wrongDisk = outcast
	}
}

// Removed says that a node has deleted one of its replicas. The replica must never take part again.
func (t *Tap) Removed(shard uint32, replica string) {
	t.shard(shard).node(replica).removed = true
	t.reach("replica deleted after its removal")
}

// checkRemoved reports a message of a replica that was deleted.
func (s *shard) checkRemoved(name string, in *request) {
	if s.node(name).removed {
		s.fail("raft-removed", "%s was removed and deleted, and takes part again: %s", name, in)
	}
}

// Audit checks that a disk has everything that the replica has promised, for example after a crash.
func (t *Tap) Audit(shard uint32, replica string, image nodedisk.Image) {
	t.shard(shard).audit(replica, image)
}

// Failures counts the errors by oracle.
func (t *Tap) Failures() map[string]int { return t.failed }

// Reach counts the rare situations by name.
func (t *Tap) Reach() map[string]int { return t.reached }

func (t *Tap) fail(oracle, detail string) {
	t.failed[oracle]++
	t.config.Fail(oracle, detail)
}

func (t *Tap) reach(probe string) { t.reached[probe]++ }

func (t *Tap) shard(number uint32) *shard {
	s := t.shards[number]
	if s == nil {
		s = newShard(t, number)
		t.shards[number] = s
	}
	return s
}

// sampleDisk compares the node's disk with its promises, for one in DurableEvery acknowledgements.
// The first ones are checked more often, so that a serious bug is found early.
func (t *Tap) sampleDisk(s *shard, node string) {
	t.acks++
	early := t.acks < t.config.DurableEvery && t.acks&(t.acks-1) == 0
	if early || t.acks%t.config.DurableEvery == 0 {
		t.compareDisk(s, node)
	}
}

// compareDisk compares the node's disk with its promises. It returns the data on the disk, or nil
// if it is not known.
func (t *Tap) compareDisk(s *shard, node string) *nodedisk.Image {
	if t.config.Durable == nil {
		return nil
	}
	image, err := t.config.Durable(s.number, node)
	if err != nil {
		t.fail("durable-promise", fmt.Sprintf("%s acknowledged something, and its disk cannot be read: %v", node, err))
		return nil
	}
	t.reach("acknowledgement compared with the disk")
	s.audit(node, image)
	return &image
}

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

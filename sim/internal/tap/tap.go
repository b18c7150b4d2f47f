package tap

import (
	"cmp"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/nodedisk"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vnet"
)

// Config configures a Tap. Only Fail and Voters are required.
type Config struct {
	// Fail is called for each error, with the name of the oracle and a description. A single bug
	// can cause hundreds of calls.
	Fail func(oracle, detail string)
	// Voters lists the initial voters of each initial shard. The ids of these replicas are the
	// names of their nodes. The tap derives the voters of a shard created by a split from the log
	// of its parent.
	Voters map[wire.Shard][]string
	// PeerPort is the port of the connections between nodes. Connections to any other port are
	// those of clients. The default is 7080.
	PeerPort int
	// Replicas is how many voters each shard shall have at first; 0: three. See AllowVoters.
	Replicas int
	// NonVoting names the nodes that may have only read replicas.
	NonVoting []string
	// Message, if not nil, is called for each message when it is sent.
	Message func(what Message, shard wire.Shard, from, to string)
	// Signal, if not nil, is called for each Signal at the moment when the bytes that reveal it are
	// sent.
	Signal func(Signal)
	// Durable returns the part of a replica's directory that would survive a power loss now. Every
	// acknowledgement is checked with it. If Durable is nil, the tap never reads disks.
	Durable func(shard wire.Shard, node string) (nodedisk.Image, error)
}

// Tap reads the Raft connections of a network. It implements vnet.Tap. It is not safe for
// concurrent use.
type Tap struct {
	report      *reporter
	connections map[uint64]*connection
	clients     map[uint64]*clientConnection
	calls       []*Call
	keys        tlsKeys
	shards      *shardSet
}

// reporter records the messages, and passes on failures, probes and signals.
type reporter struct {
	config       Config
	decoder      *decoder
	lostData     map[string]bool // nodes whose disk was ever damaged
	fewestVoters int             // the minimum number of voters that a move must leave
	failed       map[string]int
	reached      map[string]int
	now          timeline.Time // time of the current message
	messages     []*traceviewer.Message
	current      *traceviewer.Message // the message that is being checked, or nil
	explanation  explanation
}

var _ vnet.Tap = (*Tap)(nil)

// New returns a Tap. It must see all data of the network from the start.
func New(c Config) *Tap {
	if c.PeerPort == 0 {
		c.PeerPort = 7080
	}
	r := &reporter{
		config:       c,
		fewestVoters: cmp.Or(c.Replicas, 3),
		decoder:      newDecoder(),
		lostData:     map[string]bool{},
		failed:       map[string]int{},
		reached:      map[string]int{},
	}
	return &Tap{
		report:      r,
		shards:      &shardSet{map[wire.Shard]*shard{}, r},
		connections: map[uint64]*connection{},
		clients:     map[uint64]*clientConnection{},
		keys:        tlsKeys{},
	}
}

// Opened implements vnet.Tap.
func (t *Tap) Opened(number uint64, from, to *vnet.Host, port int, _ timeline.Time) {
	t.open(number, port)
	if t.report.config.Signal == nil {
		return
	}
	http := &httpConnection{from: from.Name, to: to.Name, isClient: port != t.report.config.PeerPort, shard: -1}
	if http.isClient {
		t.clients[number].http = http
	} else {
		t.connections[number].http = http
	}
}

func (t *Tap) open(number uint64, port int) {
	if port == t.report.config.PeerPort {
		t.connections[number] = newConnection(t)
	} else {
		t.clients[number] = &clientConnection{}
	}
}

// Sent implements vnet.Tap.
func (t *Tap) Sent(number uint64, back bool, b []byte, at timeline.Time) {
	t.report.now = at
	if c := t.connections[number]; c != nil {
		c.sentBytes(back, b)
	} else if c := t.clients[number]; c != nil {
		c.sentBytes(t, back, b)
		t.report.sentHTTP(c.http, back, b)
	}
	t.report.current = nil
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
func (t *Tap) Started(shard wire.Shard, node string) {
	for _, replica := range t.shards.get(shard).known.replicasOn(node) {
		t.shards.get(shard).started(replica)
	}
}

// Forget removes all promises of a node. Call it when a fault has destroyed durable data of the
// node (an empty disk, an old copy, a sync without effect). The shard may then lose data.
func (t *Tap) Forget(shard wire.Shard, node string) {
	// for all shards, because a later split copies the lost replica's id to the new shard
	t.report.lostData[node] = true
	for _, replica := range t.shards.get(shard).known.replicasOn(node) {
		t.shards.get(shard).known.node(replica).forget()
	}
}

// SetWrongDisk tells the tap whether the node's disk is empty or belongs to another node. If so,
// the replicas that the node has had so far must not take part in Raft, because they no longer know
// their promises. A node with an empty disk may get new replicas.
func (t *Tap) SetWrongDisk(shard wire.Shard, node string, wrong bool) {
	for _, replica := range t.shards.get(shard).known.replicasOn(node) {
		t.shards.get(shard).known.node(replica).wrongDisk = wrong
	}
}

// Removed says that a node has deleted one of its replicas. The replica must never take part again.
func (t *Tap) Removed(shard wire.Shard, replica string) {
	t.shards.get(shard).known.node(replica).removed = true
	t.report.reach("replica deleted after its removal")
}

// Audit checks that a disk has everything that the replica has promised, for example after a crash.
func (t *Tap) Audit(shard wire.Shard, replica string, image nodedisk.Image) {
	t.shards.get(shard).readLeaderDisks() // do this now, because a fault may damage the disk next
	t.shards.get(shard).audit(replica, image)
}

// Failures counts the errors by oracle.
func (t *Tap) Failures() map[string]int { return t.report.failed }

// Reach counts the rare situations by name.
func (t *Tap) Reach() map[string]int { return t.report.reached }

func (r *reporter) fail(oracle, detail string) {
	r.failed[oracle]++
	r.config.Fail(oracle, detail)
}

func (r *reporter) reach(probe string) { r.reached[probe]++ }

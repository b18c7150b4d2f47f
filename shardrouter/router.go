package shardrouter

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/peer"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/replica/rpc"
	"github.com/kvorum/kvorum/shardrouter/txn"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Config describes one router.
type Config struct {
	Self peer.Identity // who dials; with Local, the local node
	// Local has the replicas of the local node; nil: a standalone router.
	Local *replica.Set
	// Waiting says what the local node waits for before it belongs to a cluster; nil: nothing.
	Waiting func() string
	Seeds   []string // peer addresses, host:port, of any nodes of the cluster
	// Addresses are the present ones of nodes, by name: they count more than what the table says.
	Addresses map[string]wire.Member
	// ShardCount and SlotFunction at the cluster's creation, until the table is known. A standalone
	// router may leave them 0: it answers not-ready until then.
	ShardCount   uint32
	SlotFunction store.SlotFunction

	RequestTimeout time.Duration // of one request, until its reply begins; default 10 s
	// how long a request waits for its shard to have a leader; default and most: see leaderWait
	LeaderWait time.Duration
	// how long one replica may take for a read before another is asked; default 3 s, at most
	// half of RequestTimeout
	ReadAttempt   time.Duration
	MaxValueBytes int64 // largest value; default wire.MaxValueBytes
	// of what clients make this process hold; more gets 429; default: one of 256 MiB
	Budget *budget.Budget

	Security *peer.Security // of connections to nodes
	Dial     peer.DialFunc  // opens them; default: network.Dial

	Registerer prometheus.Registerer
	Logger     *slog.Logger
}

// WithDefaults returns the configuration with its defaults filled in.
func (c Config) WithDefaults() Config {
	setDefault(&c.RequestTimeout, 10*time.Second)
	c.LeaderWait = leaderWait(c.LeaderWait, c.RequestTimeout)
	setDefault(&c.ReadAttempt, 3*time.Second)
	c.ReadAttempt = min(c.ReadAttempt, c.RequestTimeout/2) // or a dead node could take all the time
	setDefault(&c.MaxValueBytes, wire.MaxValueBytes)
	if c.Budget == nil {
		c.Budget = budget.New(256 << 20)
	}
	if c.SlotFunction == 0 {
		c.SlotFunction = store.LastByte
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Registerer == nil {
		c.Registerer = prometheus.NewRegistry()
	}
	return c
}

// leaderWait bounds the wait for a leader by four fifths of a request's time, which is also the
// default. An election among few replicas may need several rounds, and a write that gives up in the
// middle fails without need. The last fifth is for the request itself: if it were sent at the very
// end, its outcome would be unknown.
func leaderWait(wanted, request time.Duration) time.Duration {
	most := request / 5 * 4
	if wanted <= 0 {
		return most
	}
	return min(wanted, most)
}

func setDefault[T int64 | time.Duration](field *T, value T) {
	if *field <= 0 {
		*field = value
	}
}

// Router is the public API of a node, or of a standalone router. Its handlers join all goroutines
// that they start, except those of forwardGroups and short probes of other nodes. What goes on
// between requests runs in Run.
type Router struct {
	cfg      Config
	log      *slog.Logger
	ids      *httpio.RequestIDs
	metrics  *metrics
	peers    *rpc.Client
	dir      *Directory
	shards   *Shards
	follower tableFollower
	oldPeer
	leaders *Leaders
	search  *addressSearch

	transactions *txn.Coordinator
}

// New makes a router. Its slot table stays up to date only while Run is running.
func New(cfg Config) *Router {
	cfg = cfg.WithDefaults()
	r := &Router{
		cfg: cfg, log: cfg.Logger,
		ids: httpio.NewRequestIDs(),
	}
	r.peers = rpc.NewClient(rpc.ClientConfig{Self: cfg.Self, IsNode: cfg.Waiting != nil, Seeds: cfg.Seeds, Security: cfg.Security, Dial: cfg.Dial, Budget: cfg.Budget, MaxValueBytes: cfg.MaxValueBytes, Logger: cfg.Logger})
	var local kv.LocalReplicas
	if cfg.Local != nil {
		local = cfg.Local
	}
	r.dir = newDirectory(cfg, local, r.peers)
	r.leaders = newLeaders(r.dir, cfg.Seeds)
	r.shards = newShards(cfg, r.dir, r.leaders, func() { r.metrics.waits.Inc() })
	r.transactions = txn.New(r.shards, r.dir, cfg.RequestTimeout)
	r.follower = tableFollower{dir: r.dir, leaders: r.leaders, shards: r.shards, seeds: cfg.Seeds}
	r.initOldPeer()
	r.search = newAddressSearch(r.dir, cfg.Seeds)
	r.metrics = newMetrics(cfg.Registerer, r)
	return r
}

// Directory has the slot table and the addresses of replicas.
func (r *Router) Directory() *Directory { return r.dir }

// Shards sends requests to replicas.
func (r *Router) Shards() *Shards { return r.shards }

// Leaders knows who leads each shard.
func (r *Router) Leaders() *Leaders { return r.leaders }

// NodeRouting answers the routers of other nodes.
func (r *Router) NodeRouting() kv.NodeRouting { return r.search }

// Transact implements kv.Service.
func (r *Router) Transact(ctx context.Context, t *kv.Transaction) (kv.TransactionReply, error) {
	return r.transactions.Transact(ctx, t)
}

// checkSession refuses a token that names a shard which does not exist. The index in it can only be
// checked by the shard itself.
func (r *Router) checkSession(ctx context.Context, session kv.Session) error {
	routing := r.dir.Routing()
	if len(routing.Table.Slots) == 0 {
		return nil // the table is not known yet; the request fails later for that reason
	}
	for _, mark := range session {
		if !r.dir.Await(ctx, func(t *kv.Routing) bool { return t.Has(uint32(mark.Shard)) }) {
			return wire.Errorf(wire.CodeSessionUnknown, "Kvorum-Session names shard %d, which this cluster does not have: the token is of another cluster, or was changed; leave it out and start a new one", mark.Shard)
		}
	}
	return nil
}

// local is the replica of a shard in this process; nil if there is none.
func (r *Router) local(shard uint32) *replica.Replica {
	if r.cfg.Local == nil {
		return nil
	}
	return r.cfg.Local.Get(shard)
}

// locals are all replicas in this process.
func (r *Router) locals() []*replica.Replica {
	if r.cfg.Local == nil {
		return nil
	}
	return r.cfg.Local.All()
}

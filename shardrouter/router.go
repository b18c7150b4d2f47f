package shardrouter

import (
	"context"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/shardrouter/txn"
	"github.com/kvorum/kvorum/store"
)

// Config describes one router.
type Config struct {
	Cluster string           // its name
	Node    string           // the name of the local node, or of the standalone router
	Zone    string           // reads go to its replicas first; "": none
	Peers   kv.Peers         // required
	Local   kv.LocalReplicas // nil: a standalone router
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
	ReadAttempt time.Duration
	// of what clients make this process hold; default: one of 256 MiB
	Budget *budget.Budget

	Registerer prometheus.Registerer
}

// WithDefaults returns the configuration with its defaults filled in.
func (c Config) WithDefaults() Config {
	setDefault(&c.RequestTimeout, 10*time.Second)
	c.LeaderWait = leaderWait(c.LeaderWait, c.RequestTimeout)
	setDefault(&c.ReadAttempt, 3*time.Second)
	c.ReadAttempt = min(c.ReadAttempt, c.RequestTimeout/2) // or a dead node could take all the time
	if c.Budget == nil {
		c.Budget = budget.New(256 << 20)
	}
	if c.SlotFunction == 0 {
		c.SlotFunction = store.LastByte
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

func setDefault(field *time.Duration, value time.Duration) {
	if *field <= 0 {
		*field = value
	}
}

// Router implements kv.Service by calls to replicas. It checks no permissions.
type Router struct {
	cfg          Config
	metrics      *metrics
	dir          *Directory
	leaders      *Leaders
	shards       *Shards
	follower     tableFollower
	search       *addressSearch
	transactions *txn.Coordinator
}

// New makes a router. It starts no goroutines.
func New(cfg Config) *Router {
	cfg = cfg.WithDefaults()
	r := &Router{cfg: cfg, dir: newDirectory(cfg)}
	r.metrics = newMetrics(cfg.Registerer, r.dir)
	r.leaders = newLeaders(r.dir, cfg.Seeds)
	r.shards = newShards(cfg, r.dir, r.leaders, r.metrics.waits.Inc)
	r.follower = tableFollower{dir: r.dir, leaders: r.leaders, shards: r.shards, seeds: cfg.Seeds}
	r.search = newAddressSearch(r.dir, cfg.Seeds)
	r.transactions = txn.New(r.shards, r.dir, cfg.RequestTimeout, cfg.ReadAttempt)
	return r
}

// Run keeps the slot table and the addresses up to date, and repairs transactions, until ctx ends.
// It joins its goroutines.
func (r *Router) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { r.follower.run(ctx) })
	loops.Go(func() { r.transactions.Run(ctx) })
	if r.cfg.Local != nil {
		loops.Go(func() { r.search.run(ctx) })
	}
	loops.Wait()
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

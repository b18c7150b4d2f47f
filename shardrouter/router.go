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
	Cluster string           // the name of the cluster
	Node    string           // the name of the local node, or of the standalone router
	Zone    string           // reads prefer replicas in this zone; "" means no preference
	Peers   kv.Peers         // required
	Local   kv.LocalReplicas // nil: a standalone router
	// Waiting, if not nil, describes what the local node is still waiting for before it belongs to
	// a cluster. It returns "" once the node waits for nothing.
	Waiting func() string
	Seeds   []string // peer addresses, host:port, of any nodes of the cluster
	// Addresses holds the current addresses of nodes, by name. They override those in the slot
	// table.
	Addresses map[string]wire.Member
	// ShardCount and SlotFunction are the values with which the cluster was created. They are used
	// until the slot table is known. A standalone router may leave them 0, and then answers
	// not-ready until it has the table.
	ShardCount   uint32
	SlotFunction store.SlotFunction

	RequestTimeout time.Duration // limits the time until a request's reply begins; default 10 s
	// LeaderWait is how long a request waits for its shard to have a leader. The default and the
	// maximum are four fifths of RequestTimeout; see leaderWait.
	LeaderWait time.Duration
	// ReadAttempt is how long one replica may take for a read before another replica is tried. The
	// default is 3 s, and the maximum is half of RequestTimeout.
	ReadAttempt time.Duration
	// Budget limits the memory that clients can make this process hold. The default is a new budget
	// of 256 MiB.
	Budget *budget.Budget

	Registerer prometheus.Registerer
}

// WithDefaults returns the configuration with its defaults filled in.
func (c Config) WithDefaults() Config {
	setDefault(&c.RequestTimeout, 10*time.Second)
	c.LeaderWait = leaderWait(c.LeaderWait, c.RequestTimeout)
	setDefault(&c.ReadAttempt, 3*time.Second)
	c.ReadAttempt = min(c.ReadAttempt, c.RequestTimeout/2) // otherwise a dead node could use up the whole timeout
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

// leaderWait limits the wait for a leader to four fifths of the request timeout, which is also the
// default. The wait is long because an election among few replicas may need several rounds, and a
// write that gives up earlier fails needlessly. The last fifth is reserved for the request itself:
// a write sent just before the timeout would end with an unknown outcome.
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

// Run keeps the slot table and the addresses up to date, and repairs abandoned transactions. It
// returns after ctx has ended and all its goroutines have exited.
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

package replica

import (
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Options of a replica's request handler. The zero value of each has a default.
type Options struct {
	MaxValueBytes  int64          // largest value of a key; default wire.MaxValueBytes
	RequestTimeout time.Duration  // of one request; default 10 s
	MaxRequests    int64          // from other nodes, in flight; default 8192
	Budget         *budget.Budget // of what clients make this process hold; default: one of 256 MiB
	Version        string         // of the program, for the status
	APIAddress     string         // where clients reach this node, for the status
	// Late: the node was serving when this replica was made. It stays ready while the replica
	// catches up for the first time.
	Late bool
	// ClusterID tells clusters of one name apart; default: made from the disks of shard 0's members
	ClusterID string
}

func (o Options) withDefaults() Options {
	if o.MaxValueBytes <= 0 {
		o.MaxValueBytes = wire.MaxValueBytes
	}
	if o.RequestTimeout <= 0 {
		o.RequestTimeout = 10 * time.Second
	}
	if o.MaxRequests <= 0 {
		o.MaxRequests = 8192
	}
	if o.Budget == nil {
		o.Budget = budget.New(256 << 20)
	}
	return o
}

// Replica answers requests from one controller's machine. Besides its calls it has two goroutines
// while keys are watched.
type Replica struct {
	*admin
	controller *controller.Controller
	shard      store.Shard
	opt        Options
	limiter    *httpio.Limiter
	slow       *slowReplies
	watches    watches
	trackValue func(w kv.Connection, size int64) (sent func()) // slow.trackValue, made once
	ids        *httpio.RequestIDs
	metrics    *metrics
	handler    http.Handler
	slotReads  [store.SlotCount]atomic.Uint64
}

// New makes the request handler of c.
func New(c *controller.Controller, opt Options) *Replica {
	opt = opt.withDefaults()
	r := &Replica{
		controller: c,
		shard:      store.Shard(c.Shard()),
		opt:        opt,
		limiter:    httpio.NewLimiter(opt.MaxRequests),
		slow:       newSlowReplies(opt.Budget, c.View),
		ids:        httpio.NewRequestIDs(),
	}
	r.trackValue = r.slow.trackValue
	r.admin = &Admin{controller: c, shard: r.shard, opt: opt}
	r.watches.init(c, r.notOwner)
	r.metrics = newMetrics(prometheus.NewRegistry(), r.limiter)
	r.handler = r.routes()
	return r
}

// Handler is the API between nodes, for the peer port. It answers for this replica only: see the
// package comment.
func (r *Replica) Handler() http.Handler { return r.handler }

// NotReady returns the reasons why the node should get no requests because of this replica.
func (r *Replica) NotReady() []string {
	if r.opt.Late && !r.controller.HasCaughtUp() {
		return nil // other nodes answer for the shard
	}
	return r.controller.NotReady()
}

// Close removes the replica's metrics and waits for the end of all watches. Before, the controller
// is closed by its owner.
func (r *Replica) Close() {
	r.metrics.unregister()
	r.watches.joined.Wait()
}

// Admin has the calls that observe and manage the replica.
func (r *Replica) Admin() *Admin { return r.admin }

// Target is the replica as the router and the peer API call it.
func (r *Replica) Target() kv.Target {
	return kv.Target{Shard: uint32(r.shard), Node: r.controller.Node(), Replica: r, Admin: r.admin, Local: r.controller}
}

// Controller is the replication controller behind the handler.
func (r *Replica) Controller() *controller.Controller { return r.controller }

// SetMaxRequests changes how many requests from other nodes may be in flight.
func (r *Replica) SetMaxRequests(n int64) { r.limiter.SetLimit(n) }

// MaxValueBytes is the largest value that this replica takes.
func (r *Replica) MaxValueBytes() int64 { return r.opt.MaxValueBytes }

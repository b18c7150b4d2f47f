package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/auth"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/shardrouter"
)

const (
	// startupPeriod is the time after its start during which a server is ready only if all its
	// shards are. This lets whoever starts a cluster wait until the whole cluster works.
	startupPeriod = 5 * time.Second
	// contactFresh is how long a successful contact with a shard is cached.
	contactFresh = time.Second
	// probeTimeout is how long a replica may take to report its status.
	probeTimeout = 500 * time.Millisecond
)

// health decides whether a server should get requests. An election, or the loss of some shards,
// does not make a server unready. Such events affect all servers alike, so a load balancer would be
// left with no server at all.
type health struct {
	healthConfig
	node        string
	dir         *shardrouter.Directory
	auth        *auth.Authorizer
	shardStatus func(context.Context, wire.Shard) wire.ShardStatus
	started     time.Time
	contact     await.Shared[bool] // see reachesAnyShard
}

// healthConfig is what differs between a node and a router. All fields are optional.
type healthConfig struct {
	replicas *replica.Set    // nil: a standalone router
	waiting  func() string   // what the node is waiting for in order to join; "" once it has joined
	notReady func() []string // further reasons why the server should get no requests
	// needsAll makes a router ready only when every replica is ready. It is set for kvorum dev,
	// which starts all replicas itself.
	needsAll bool
}

func (h *health) locals() []*replica.Replica {
	if h.replicas == nil {
		return nil
	}
	return h.replicas.All()
}

// NotReady says why the server should get no requests; nil if it should.
func (h *health) NotReady(ctx context.Context) []string {
	if h.waiting != nil {
		if reason := h.waiting(); reason != "" {
			return []string{reason}
		}
	}
	if len(h.locals()) == 0 && h.dir.Routing().Table.Version == 0 {
		return []string{"the slot table is not known yet"}
	}
	isStarting := time.Since(h.started) < startupPeriod
	reasons := reasonsOfEach(h.locals(), func(local *replica.Replica) []string {
		return h.ofReplica(ctx, local, isStarting)
	})
	if h.replicas == nil && (isStarting || h.needsAll) {
		reasons = reasonsOfEach(h.dir.Routing().Shards(), func(shard wire.Shard) []string {
			return h.ofShard(ctx, shard)
		})
	}
	if reasons = append(reasons, h.ofServer()...); len(reasons) == 0 && !h.reachesAnyShard(ctx) {
		return []string{
			"it reaches no shard with a majority of ready replicas: start the other nodes, or repair the network",
		}
	}
	return reasons
}

// ofServer returns the reasons for not being ready that concern the whole server rather than one
// replica.
func (h *health) ofServer() (reasons []string) {
	if h.notReady != nil {
		reasons = h.notReady()
	}
	return append(reasons, h.auth.NotReady()...)
}

func (h *health) ofReplica(ctx context.Context, local *replica.Replica, isStarting bool) []string {
	reasons, shard := local.NotReady(), local.Controller().Shard()
	if !isStarting && slices.Equal(reasons, []string{controller.NotCaughtUp}) &&
		!h.anyMajority(ctx, []wire.Shard{shard}, func(*wire.NodeStatus) bool { return true }) {
		return nil // the shard has no majority, so the replica cannot catch up and no other node would do better
	}
	if len(h.locals()) > 1 {
		for i, reason := range reasons {
			reasons[i] = fmt.Sprintf("shard %d: %s", shard, reason)
		}
	}
	return reasons
}

// ofShard returns why a shard is not ready, or nil if it has a leader and a majority of ready
// replicas. With needsAll, all replicas must be ready.
func (h *health) ofShard(ctx context.Context, shard wire.Shard) []string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	status := h.shardStatus(ctx, shard)
	ready := 0
	for _, replica := range status.Replicas {
		if replica.Status != nil && replica.Status.Ready {
			ready++
		}
	}
	switch {
	case len(status.Replicas) == 0:
		return []string{fmt.Sprintf("shard %d has not registered yet", shard)}
	case status.Leader == "":
		return []string{fmt.Sprintf("shard %d has no leader", shard)}
	case 2*ready <= len(status.Replicas), h.needsAll && ready < len(status.Replicas):
		return []string{fmt.Sprintf("shard %d has %d of %d replicas ready", shard, ready, len(status.Replicas))}
	}
	return nil
}

// reachesAnyShard reports whether some shard has a leader, or can elect one, as seen from here.
func (h *health) reachesAnyShard(ctx context.Context) bool {
	if slices.ContainsFunc(h.locals(), func(local *replica.Replica) bool { return local.Controller().Leader() != "" }) {
		return true
	}
	reached, _ := h.contact.Get(ctx, contactFresh, func() (reached, keep bool) {
		reached = h.anyMajority(ctx, h.dir.Routing().Shards(), func(s *wire.NodeStatus) bool { return s.Ready })
		return reached, reached
	})
	return reached
}

// anyMajority reports whether, in at least one of the shards, a majority of the replicas answers
// with a status for which counts returns true. It returns as soon as that is the case. The
// remaining calls are left to finish or to time out after probeTimeout, because cancelling them
// would close their connections.
func (h *health) anyMajority(ctx context.Context, shards []wire.Shard, counts func(*wire.NodeStatus) bool) bool {
	var targets []kv.Target
	missing := map[wire.Shard]int{}
	for _, shard := range shards {
		replicas := h.dir.Targets(shard)
		targets, missing[shard] = append(targets, replicas...), len(replicas)/2+1
	}
	counted := make(chan *kv.Target, len(targets)) // receives nil for a replica that does not count
	for _, to := range targets {
		go func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
			defer cancel()
			if status, err := to.Admin.Status(ctx); err == nil && counts(&status) {
				counted <- &to
			} else {
				counted <- nil
			}
		}()
	}
	for range targets {
		if to := <-counted; to != nil {
			if missing[to.Shard]--; missing[to.Shard] == 0 {
				return true
			}
		}
	}
	return false
}

// reasonsOfEach calls check for all items concurrently, and concatenates the results.
func reasonsOfEach[T any](items []T, check func(T) []string) []string {
	reasons := make([][]string, len(items))
	var calls sync.WaitGroup
	for i, item := range items {
		calls.Go(func() { reasons[i] = check(item) })
	}
	calls.Wait()
	return slices.Concat(reasons...)
}

// NotReplicated returns a reason for each shard that needs a voter on this node but has none here
// yet. A shard needs a voter here if the slot table lists this node as one, or if the shard has too
// few voters.
func (h *health) NotReplicated() (reasons []string) {
	routing, self := h.dir.Routing(), h.dir.Self()
	if routing.Table.Version == 0 || (h.replicas != nil && self == nil) {
		return []string{"it has not joined a cluster yet"}
	}
	if self == nil || self.NonVoting {
		return nil
	}
	for _, shard := range routing.Shards() {
		voters := routing.Table.Shards[shard]
		isNeeded := len(voters) < int(routing.Table.Settings.Replicas) ||
			slices.ContainsFunc(voters, func(m wire.Member) bool { return m.ID == h.node })
		if local := h.replicas.Get(shard); isNeeded && (local == nil || !local.Controller().IsVoter()) {
			reasons = append(reasons, fmt.Sprintf("shard %d has no voting replica here yet", shard))
		}
	}
	return reasons
}

// NotLeader returns nil if this node leads the shard with the given number, or any shard if shard
// is "". Otherwise it returns the reason. A replica counts as the leader only once it has applied
// an entry of its own term.
func (h *health) NotLeader(shard string) []string {
	if h.replicas == nil {
		return []string{"a router leads no shard"}
	}
	for _, local := range h.locals() {
		c := local.Controller()
		if c.Leading() && (shard == "" || shard == strconv.FormatUint(uint64(c.Shard()), 10)) {
			return nil
		}
	}
	return []string{fmt.Sprintf("node %s does not lead shard %s", h.node, cmp.Or(shard, "any"))}
}

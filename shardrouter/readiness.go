package shardrouter

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/wire"
)

const (
	// startPatience is for how long after its start a server is ready only with all its shards, so
	// that whoever starts a cluster can wait for all of it.
	startPatience = 5 * time.Second
	// contactFresh is for how long it counts that a shard was reached.
	contactFresh = time.Second
)

// Health decides whether a server should get requests. Neither an election nor the loss of some
// shards counts: they affect all servers alike, and would empty the pool of a load balancer.
type Health struct {
	router  *Router
	contact sharedAnswer[bool] // see reachesAnyShard
}

// NotReady says why the server should get no requests; nil if it should.
func (h *Health) NotReady(ctx context.Context) []string {
	r := h.router
	if r.cfg.Waiting != nil {
		if reason := r.cfg.Waiting(); reason != "" {
			return []string{reason}
		}
	}
	if len(r.locals()) == 0 && r.routing().table.Version == 0 {
		return []string{"the slot table is not known yet"}
	}
	isStarting := time.Since(r.started) < startPatience
	reasons := reasonsOfEach(r.locals(), func(local *replica.Replica) []string { return h.ofReplica(ctx, local, isStarting) })
	if r.cfg.Local == nil && (isStarting || r.cfg.ReadyWhenAll) {
		reasons = reasonsOfEach(r.routing().shards(), func(shard uint32) []string { return h.ofShard(ctx, shard) })
	}
	if reasons = append(reasons, h.ofServer()...); len(reasons) == 0 && !h.reachesAnyShard(ctx) {
		return []string{"it reaches no shard with a majority of ready replicas: start the other nodes, or repair the network"}
	}
	return reasons
}

// ofServer gives the reasons that concern no single replica.
func (h *Health) ofServer() (reasons []string) {
	cfg := &h.router.cfg
	if cfg.NotReady != nil {
		reasons = cfg.NotReady()
	}
	return reasons
}

func (h *Health) ofReplica(ctx context.Context, local *replica.Replica, isStarting bool) []string {
	reasons, shard := local.NotReady(), local.Controller().Shard()
	if !isStarting && slices.Equal(reasons, []string{controller.NotCaughtUp}) &&
		!h.anyMajority(ctx, []uint32{shard}, func(*wire.NodeStatus) bool { return true }) {
		return nil // it cannot catch up, and no other node serves this shard either
	}
	if len(h.router.locals()) > 1 {
		for i, reason := range reasons {
			reasons[i] = fmt.Sprintf("shard %d: %s", shard, reason)
		}
	}
	return reasons
}

// ofShard gives no reason if the shard has a leader and a majority of ready replicas.
func (h *Health) ofShard(ctx context.Context, shard uint32) []string {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	status := h.router.shardStatus(ctx, shard)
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
	case 2*ready <= len(status.Replicas), h.router.cfg.ReadyWhenAll && ready < len(status.Replicas):
		return []string{fmt.Sprintf("shard %d has %d of %d replicas ready", shard, ready, len(status.Replicas))}
	}
	return nil
}

// reachesAnyShard reports whether some shard has a leader, or can elect one, as seen from here.
func (h *Health) reachesAnyShard(ctx context.Context) bool {
	if slices.ContainsFunc(h.router.locals(), func(local *replica.Replica) bool { return local.Controller().Leader() != "" }) {
		return true
	}
	reached, _ := h.contact.get(ctx, contactFresh, func() (reached, keep bool) {
		reached = h.anyMajority(ctx, h.router.routing().shards(), func(s *wire.NodeStatus) bool { return s.Ready })
		return reached, reached
	})
	return reached
}

// anyMajority reports whether most replicas of one of the shards answer with a status that counts.
// It returns as soon as they have. The other questions end by themselves within probeTimeout:
// cancelling them would close their connections.
func (h *Health) anyMajority(ctx context.Context, shards []uint32, counts func(*wire.NodeStatus) bool) bool {
	var targets []target
	missing := map[uint32]int{}
	for _, shard := range shards {
		replicas := h.router.targets(shard)
		targets, missing[shard] = append(targets, replicas...), len(replicas)/2+1
	}
	counted := make(chan *target, len(targets)) // nil: one that does not count
	for _, to := range targets {
		go func() {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), probeTimeout)
			defer cancel()
			if status, err := h.router.statusOf(ctx, to); err == nil && counts(status) {
				counted <- &to
			} else {
				counted <- nil
			}
		}()
	}
	for range targets {
		if to := <-counted; to != nil {
			if missing[to.shard]--; missing[to.shard] == 0 {
				return true
			}
		}
	}
	return false
}

// reasonsOfEach asks about all parts at once.
func reasonsOfEach[T any](parts []T, ask func(T) []string) []string {
	reasons := make([][]string, len(parts))
	var asking sync.WaitGroup
	for i, part := range parts {
		asking.Go(func() { reasons[i] = ask(part) })
	}
	asking.Wait()
	return slices.Concat(reasons...)
}

// Health returns the health checks of the server.
func (r *Router) Health() *Health { return &r.readiness }

// NotLeader says why the node does not lead the shard with this number, or any shard for "". A
// leader must have applied an entry of its term.
func (h *Health) NotLeader(shard string) []string {
	r := h.router
	if r.cfg.Local == nil {
		return []string{"a router leads no shard"}
	}
	for _, local := range r.locals() {
		c := local.Controller()
		if c.Leading() && (shard == "" || shard == strconv.FormatUint(uint64(c.Shard()), 10)) {
			return nil
		}
	}
	return []string{fmt.Sprintf("node %s does not lead shard %s", r.cfg.Self.Node, cmp.Or(shard, "any"))}
}

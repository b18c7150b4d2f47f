package shardrouter

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

const (
	// how often to check whether the members are registered
	registerInterval = 500 * time.Millisecond
)

// Run keeps the slot table up to date and the shards of local replicas registered until ctx ends.
// It joins its goroutines and closes the idle connections to other nodes.
func (r *Router) Run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { r.follower.run(ctx) })
	running.Go(func() { r.transactions.Run(ctx) })
	if r.cfg.Local != nil {
		running.Go(func() { r.keepRegistered(ctx) })
		running.Go(func() { r.search.run(ctx) })
		running.Go(func() { r.keepSplitting(ctx) })
		running.Go(func() { r.keepBalanced(ctx) })
		running.Go(func() { r.keepTimingFindings(ctx) })
	}
	running.Wait()
	r.streams.close()
	r.peers.Close()
	return nil
}

// keepRegistered registers the addresses of a shard's replicas at shard 0 whenever they have
// changed and a local replica leads that shard.
func (r *Router) keepRegistered(ctx context.Context) {
	for ctx.Err() == nil {
		for _, local := range r.locals() {
			if !local.Controller().Leading() || r.registered(local) {
				continue
			}
			if err := r.register(ctx, local); err != nil {
				r.log.Debug("shard is not registered yet", "shard", local.Controller().Shard(), "error", err)
			}
		}
		sleep(ctx, registerInterval)
	}
}

// registered reports whether the table has the members that the replica was configured with.
// Without a table it reports false: registering again does no harm.
func (r *Router) registered(local *replica.Replica) bool {
	byID := func(a, b wire.Member) int { return strings.Compare(a.ID, b.ID) }
	if r.routing().table.Version == 0 {
		return false
	}
	if slices.ContainsFunc(local.Controller().Members(), func(m wire.Member) bool { return m.PeerAddress == "" }) {
		return true // the address of a new node is not known here yet
	}
	there := slices.SortedFunc(slices.Values(r.routing().table.Shards[local.Controller().Shard()]), byID)
	return slices.Equal(there, slices.SortedFunc(slices.Values(local.Controller().Members()), byID))
}

func (r *Router) register(ctx context.Context, local *replica.Replica) error {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	registration := replica.Registration{Shard: local.Controller().Shard(), Members: local.Controller().Members()}
	return r.write(ctx, 0, func(ctx context.Context, to target) error {
		if to.local != nil {
			return to.local.Register(ctx, registration)
		}
		return r.ask(ctx, to, http.MethodPost, replica.PathRegister, registration, nil)
	})
}

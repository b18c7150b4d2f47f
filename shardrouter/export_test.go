package shardrouter

import (
	"context"

	"github.com/kvorum/kvorum/store"
)

// Write is write, for tests that count the attempts and say what comes of each.
func (r *Router) Write(ctx context.Context, shard uint32, try func(local bool) error) error {
	return r.write(ctx, shard, func(_ context.Context, to target) error { return try(to.local != nil) })
}

// FindLeader asks once who leads, until news comes. An answer to an earlier question does not
// count.
func (r *Router) FindLeader(ctx context.Context, shard uint32, news <-chan struct{}) (node string) {
	r.leaders.mu.Lock()
	delete(r.leaders.mu.answers, shard)
	r.leaders.mu.Unlock()
	return r.findLeader(ctx, shard, news).node
}

// KnownLeader is the node that the router takes for the leader without asking; "" if there is none.
func (r *Router) KnownLeader(shard uint32) string { return r.leaders.get(shard) }

// FinishTransaction is what a node does with locks that it finds.
func (r *Router) FinishTransaction(ctx context.Context, d store.Decision, keys ...[]byte) error {
	_, err := r.finishTransaction(ctx, store.TransactionID{}, d, keys)
	return err
}

// AdvanceSplit takes the next step of a split.
func (r *Router) AdvanceSplit(ctx context.Context, table store.Table, split store.Split) error {
	return r.advanceSplit(ctx, table, split)
}

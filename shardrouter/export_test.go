package shardrouter

import (
	"context"

	"github.com/kvorum/kvorum/store"
)

// FinishTransaction is what a node does with locks that it finds.
func (r *Router) FinishTransaction(ctx context.Context, d store.Decision, keys ...[]byte) error {
	_, err := r.finishTransaction(ctx, store.TransactionID{}, d, keys)
	return err
}

// AdvanceSplit takes the next step of a split.
func (r *Router) AdvanceSplit(ctx context.Context, table store.Table, split store.Split) error {
	return r.advanceSplit(ctx, table, split)
}

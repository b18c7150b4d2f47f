package shardrouter

import (
	"context"

	"github.com/kvorum/kvorum/store"
)

// AdvanceSplit takes the next step of a split.
func (r *Router) AdvanceSplit(ctx context.Context, table store.Table, split store.Split) error {
	return r.advanceSplit(ctx, table, split)
}

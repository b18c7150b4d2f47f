package replica

import (
	"context"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// Operations implements kv.Replica.
func (r *Replica) Operations(
	ctx context.Context, key string,
) (found []kv.OperationRecord, owned store.BucketSet, err error) {
	view, read, err := r.controller.Read(ctx, controller.ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return nil, owned, err
	}
	if _, known := view.Identity(); !known {
		return nil, owned, wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	for _, row := range view.IdempotencyRows(key) {
		found = append(found, kv.OperationRecord{IdempotencyRow: row, Receipt: read})
	}
	return found, view.Buckets(), nil
}

package shardrouter

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// FindOperation implements kv.Service. It calls all shards, since an idempotency key does not tell
// where it was used.
func (r *Router) FindOperation(ctx context.Context, q kv.OperationQuery) (*kv.OperationRecord, error) {
	if err := r.checkSession(ctx, q.Session); err != nil {
		return nil, err
	}
	if len(r.dir.Routing().Table.Slots) == 0 {
		return nil, kv.ErrNoTable
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	found, err := r.operationsOfAllShards(ctx, q.IdempotencyKey)
	found = slices.DeleteFunc(found, func(o kv.OperationRecord) bool { return q.Slot != nil && o.Slot != *q.Slot })
	switch {
	case len(found) > 1:
		return nil, wire.Errorf(wire.CodeConflict, "this Idempotency-Key was used in slots %s: ask for one of them with ?slot=", slotsOf(found))
	case len(found) == 0, err != nil && q.Slot == nil:
		return nil, err // a shard that did not answer may know the key, too
	}
	return &found[0], nil
}

func slotsOf(operations []kv.OperationRecord) string {
	var slots []string
	for _, o := range operations {
		slots = append(slots, strconv.Itoa(int(o.Slot)))
	}
	return strings.Join(slots, ", ")
}

// operationsOfAllShards returns what the shards know, and the error of one that did not answer.
func (r *Router) operationsOfAllShards(ctx context.Context, key string) (found []kv.OperationRecord, err error) {
	err = r.shards.WhileSplitting(ctx, func(shards []uint32) (fits bool, err error) {
		records, slots := make([][]kv.OperationRecord, len(shards)), make([]store.SlotSet, len(shards))
		err = await.All(shards, func(i int, shard uint32) error {
			return r.shards.Read(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
				ctx, cancel := context.WithTimeout(ctx, r.cfg.ReadAttempt)
				defer cancel()
				records[i], slots[i], err = to.Replica.Operations(ctx, key)
				return err
			})
		})
		found = slices.Concat(records...)
		return store.CoversAllSlots(slots), err
	})
	return found, err
}

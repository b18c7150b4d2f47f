package shardrouter

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// FindOperation implements kv.Service. It asks all shards, because an idempotency key does not
// reveal in which shard it was used.
func (r *Router) FindOperation(ctx context.Context, q kv.OperationQuery) (*kv.OperationRecord, error) {
	if len(r.dir.Routing().Table.Slots) == 0 {
		return nil, kv.ErrNoTable
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	found, err := r.operationsOfAllShards(ctx, q.IdempotencyKey)
	found = slices.DeleteFunc(found, func(o kv.OperationRecord) bool { return q.Slot != nil && o.Slot != *q.Slot })
	found = withoutCopies(found)
	hasOneOwner := q.Slot != nil && r.dir.Routing().Table.DivisionOf(uint8(*q.Slot)) == nil
	switch slots := slotsOf(found); {
	case len(slots) > 1:
		return nil, wire.Errorf(wire.CodeConflict,
			"this Idempotency-Key was used in slots %s: ask for one of them with ?slot=", strings.Join(slots, ", "))
	case len(found) > 1:
		return nil, wire.Errorf(wire.CodeConflict, "this Idempotency-Key was used for keys of several shards in slot "+
			"%s: repeat the request to learn its result", slots[0])
	case len(found) == 0, err != nil && !hasOneOwner:
		return nil, err // a shard that did not answer may also know the idempotency key
	}
	return &found[0], nil
}

// withoutCopies removes the duplicates that arise when a split copies a slot's idempotency rows to
// both of its owners. It keeps the record of the older shard, whose receipt is the informative one:
// every replica of the newer shard has had the write from the start.
func withoutCopies(byShard []kv.OperationRecord) (kept []kv.OperationRecord) {
	for _, o := range byShard {
		isCopy := slices.ContainsFunc(kept, func(first kv.OperationRecord) bool {
			return first.Slot == o.Slot && first.Result == o.Result && first.Time == o.Time
		})
		if !isCopy {
			kept = append(kept, o)
		}
	}
	return kept
}

// slotsOf lists each slot once.
func slotsOf(operations []kv.OperationRecord) (slots []string) {
	for _, o := range operations {
		if slot := strconv.Itoa(int(o.Slot)); !slices.Contains(slots, slot) {
			slots = append(slots, slot)
		}
	}
	return slots
}

// operationsOfAllShards returns the records that the shards have for an idempotency key. If a shard
// does not answer, it returns that shard's error along with the records of the others.
func (r *Router) operationsOfAllShards(ctx context.Context, key string) (found []kv.OperationRecord, err error) {
	err = r.shards.WhileSplitting(ctx, func(shards []wire.Shard) (fits bool, err error) {
		records, buckets := make([][]kv.OperationRecord, len(shards)), make([]store.BucketSet, len(shards))
		err = await.All(shards, func(i int, shard wire.Shard) error {
			return r.shards.Read(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
				ctx, cancel := context.WithTimeout(ctx, r.cfg.ReadAttempt)
				defer cancel()
				records[i], buckets[i], err = to.Replica.Operations(ctx, key)
				return err
			})
		})
		found = slices.Concat(records...)
		return store.CoversAllBuckets(buckets), err
	})
	return found, err
}

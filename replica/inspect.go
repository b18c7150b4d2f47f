package replica

import (
	"bytes"
	"context"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// Inspect implements kv.Replica.
func (r *Replica) Inspect(
	ctx context.Context, part *store.Transaction, since *store.Revision, reserve kv.Reserve,
) (kv.Inspected, error) {
	keys := part.UsedKeys()
	isUsed := func(key []byte) bool {
		return slices.ContainsFunc(keys, func(used []byte) bool { return bytes.Equal(used, key) })
	}
	view, read, err := r.readUnexpired(ctx, controller.ReadOptions{Consistency: wire.Linearizable}, isUsed, keys...)
	if err != nil {
		return kv.Inspected{}, err
	}
	found := kv.Inspected{Result: part.Inspect(view), Receipt: read, Revision: view.Revision()}
	if err := r.notForShard(found.Result); err != nil {
		return kv.Inspected{}, err
	}
	if since != nil && found.Result.Transaction != nil {
		found.Result.Transaction.Then, found.Result.Transaction.Else = nil, nil
	}
	// The values are not copies, but they stay in memory even if their keys are overwritten.
	var valueBytes int64
	for _, row := range found.Rows() {
		valueBytes += int64(len(row.Value))
	}
	if err := reserve(valueBytes); err != nil {
		return kv.Inspected{}, err
	}
	for _, key := range keys {
		if since == nil {
			r.traffic.count(key)
		} else {
			found.Changed = found.Changed || mayHaveChanged(view, key, *since)
		}
		if _, isLocked := view.LockedBy(key); isLocked {
			found.Locked = true
		}
	}
	return found, nil
}

// mayHaveChanged reports false only if a key was neither stored nor removed after a revision. A row
// that is only hidden does not count as removed.
func mayHaveChanged(view *store.View, key []byte, after store.Revision) bool {
	bucket := store.BucketOf(key)
	changes, complete := view.ChangesSince(after, store.Keys{Start: key}, store.BucketRange(bucket, bucket))
	return !complete || len(changes) > 0
}

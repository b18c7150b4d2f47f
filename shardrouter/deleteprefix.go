package shardrouter

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// DeletePrefix implements kv.Service. It removes the keys in pieces of one log entry each, so that
// other writes can run in between.
func (r *Router) DeletePrefix(ctx context.Context, prefix []byte) (deleted uint64, err error) {
	if len(r.dir.Routing().Table.Slots) == 0 {
		return 0, kv.ErrNoTable
	}
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	d := prefixDeletion{
		shards: r.shards,
		prefix: string(prefix),
		left:   store.AllBuckets(),
		until:  time.Now().Add(r.cfg.RequestTimeout / 2),
	}
	err = r.shards.FollowMoves(ctx, func() error { return d.run(ctx, r.dir.Routing()) })
	if slotMoved(err) != nil { // CodeSlotMoved is internal and must not reach clients
		err = errDeletionTimeout()
	}
	return d.deleted, kv.FinalError(err)
}

// prefixDeletion removes the keys with a prefix.
type prefixDeletion struct {
	shards  *Shards
	prefix  string
	left    store.BucketSet // the buckets that may still have keys with the prefix
	until   time.Time       // no piece starts after this time, so that the last piece can finish before the timeout
	deleted uint64          // number of keys deleted so far
}

// run deletes the keys in the remaining buckets, shard by shard. If a shard refuses because it has
// split, run continues with the other shards and returns that refusal at the end.
func (d *prefixDeletion) run(ctx context.Context, routing *kv.Routing) (moved error) {
	buckets := routing.BucketsByShard(d.left)
	for _, shard := range slices.Sorted(maps.Keys(buckets)) {
		switch err := d.inShard(ctx, shard, buckets[shard]); {
		case err == nil:
			d.left = d.left.Without(buckets[shard])
		case slotMoved(err) != nil:
			moved = err
		default:
			return err
		}
	}
	return moved
}

func (d *prefixDeletion) inShard(ctx context.Context, shard wire.Shard, buckets store.BucketSet) error {
	var last kv.Applied
	for !time.Now().After(d.until) {
		piece := &store.PrefixDeletion{Prefix: d.prefix, Above: last.Result.LastKey, Buckets: buckets}
		err := d.shards.Write(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
			last, err = to.Replica.Propose(ctx, store.Command{Kind: store.CommandDeletePrefix, Deletion: piece},
				kv.WaitForLocks)
			return err
		})
		if err != nil {
			return err
		}
		d.deleted += last.Result.Count
		if last.Result.LastKey == "" {
			return nil
		}
	}
	return errDeletionTimeout()
}

func errDeletionTimeout() error {
	return wire.Errorf(wire.CodeOverloaded,
		"not all keys could be deleted within the request timeout: send the request again to delete the rest")
}

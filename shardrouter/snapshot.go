package shardrouter

import (
	"context"
	"errors"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/collect"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// openSnapshot is like openAllBuckets, but the views of all shards show the same moment. The rules
// L1 to L5 are in the README of internal/collect.
func openSnapshot(ctx context.Context, s *Shards, scan kv.ShardScan, mayHold bool) (*merge, error) {
	var views scanViews
	err := collect.Retry(ctx, func(int) error {
		views = scanViews{shards: s, scan: scan}
		if err := collect.Once(ctx, &views); !collect.IsDisturbed(err) { // L3: first try without holding writes
			return err
		}
		if !mayHold { // L4
			return errSnapshotNeedsHold()
		}
		held := collect.HoldWrites(ctx, s, s.dir.Routing().Shards(), true)
		defer held.Release()
		views.scan.NoWait = true
		return held.Collect(ctx, &views)
	})
	return views.rows, err
}

// scanViews implements collect.Views.
type scanViews struct {
	shards *Shards
	scan   kv.ShardScan
	rows   *merge // nil: not open
}

func (v *scanViews) Open(ctx context.Context) (err error) {
	if !v.scan.NoWait {
		v.rows, err = openAllBuckets(ctx, v.shards, v.scan)
		return err
	}
	// A split cannot finish while writes are held, so do not wait for one here.
	v.rows, err = openMerge(ctx, v.shards, v.shards.dir.Routing().Shards(), v.scan)
	if err == nil && !v.rows.coversAllBuckets() {
		return errSnapshotDisturbed()
	}
	return err
}

func (v *scanViews) Recheck(ctx context.Context) error {
	found := make([]kv.Rechecked, len(v.rows.sources))
	err := await.All(v.rows.sources, func(i int, source rowSource) error {
		return v.shards.Read(ctx, source.shard, func(ctx context.Context, to kv.Target) (err error) {
			ctx, cancel := context.WithTimeout(ctx, v.shards.readAttempt)
			defer cancel()
			found[i], err = to.Replica.Recheck(ctx, kv.Recheck{
				Keys: v.scan.Selection, Since: source.header, NoWait: v.scan.NoWait,
			})
			return err
		})
	})
	if err == nil && slices.ContainsFunc(found, func(shard kv.Rechecked) bool { return shard.Due }) { // L5
		return errors.Join(errSnapshotDisturbed(), collect.ErrNeedsWrites)
	}
	if err == nil && !isOneMoment(found) {
		return errSnapshotDisturbed()
	}
	return err
}

func (v *scanViews) Close() {
	if v.rows != nil {
		v.rows.close()
	}
}

// isOneMoment reports whether the second reads of all shards prove that their views show the same
// moment.
func isOneMoment(shards []kv.Rechecked) bool {
	locking := map[store.TransactionID]bool{}
	for _, shard := range shards {
		if shard.Changed { // L1: no selected key may have changed
			return false
		}
		for _, id := range shard.Locking {
			locking[id] = true
		}
	}
	// L2: a locked key's old value is right only if its transaction has not committed
	mayHaveCommitted := func(shard kv.Rechecked) bool {
		return shard.Written ||
			slices.ContainsFunc(shard.Committed, func(id store.TransactionID) bool { return locking[id] })
	}
	return len(locking) == 0 || !slices.ContainsFunc(shards, mayHaveCommitted)
}

func errSnapshotDisturbed() error {
	return wire.Errorf(wire.CodeSnapshotDisturbed, "the keys changed at each attempt to read all shards at one "+
		"moment: try again, list a narrower range, or take fewer snapshots")
}

func errSnapshotNeedsHold() error {
	return wire.Errorf(wire.CodeSnapshotDisturbed,
		"the listed keys changed at each attempt to read all shards at one moment: try again, list a narrower range, "+
			"leave out snapshot=true, or use a token that may read all keys, for which writes wait")
}

package shardrouter

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/collect"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// openSnapshot is like openAllBuckets, but the views of all shards show the same moment. The rules
// L1 to L6 are in the README of internal/collect.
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

	// wasDue says that a view showed a row past its deadline during this hold. From then on, Open
	// first brings all shards to a common time (rule L6).
	wasDue     bool
	commonTime uint64 // of the open views, in ms since 1970; 0 if they have no common time
}

func (v *scanViews) Open(ctx context.Context) (err error) {
	if !v.scan.NoWait {
		v.rows, err = openAllBuckets(ctx, v.shards, v.scan)
		return err
	}
	// A split cannot finish while writes are held, so do not wait for one here.
	shards := v.shards.dir.Routing().Shards()
	now := uint64(max(time.Now().UnixMilli(), 0))
	var ticks []uint64
	if v.wasDue {
		ticks = v.tickAll(ctx, shards, now)
	}
	if v.rows, err = openMerge(ctx, v.shards, shards, v.scan); err != nil {
		return err
	}
	if !v.rows.coversAllBuckets() {
		return errSnapshotDisturbed()
	}
	endsWithTick := func(source rowSource, tick uint64) bool { return source.header.Index == tick }
	v.commonTime = 0
	if slices.EqualFunc(v.rows.sources, ticks, endsWithTick) {
		v.commonTime = now
	}
	return nil
}

// tickAll makes the leader of each shard write an entry with the same time. It returns the index of
// each entry, or 0 for a shard that has not written its entry.
func (v *scanViews) tickAll(ctx context.Context, shards []wire.Shard, at uint64) []uint64 {
	ctx, cancel := context.WithTimeout(ctx, v.shards.readAttempt)
	defer cancel()
	indexes := make([]uint64, len(shards))
	// After an error the views have no common time, and Recheck judges them without one.
	_ = await.All(shards, func(i int, shard wire.Shard) error {
		return v.shards.Write(ctx, shard, func(ctx context.Context, to kv.Target) (err error) {
			indexes[i], err = to.Admin.TickAt(ctx, at)
			return err
		})
	})
	return indexes
}

func (v *scanViews) Recheck(ctx context.Context) error {
	found := make([]kv.Rechecked, len(v.rows.sources))
	err := await.All(v.rows.sources, func(i int, source rowSource) error {
		return v.shards.Read(ctx, source.shard, func(ctx context.Context, to kv.Target) (err error) {
			ctx, cancel := context.WithTimeout(ctx, v.shards.readAttempt)
			defer cancel()
			found[i], err = to.Replica.Recheck(ctx, kv.Recheck{
				Keys: v.scan.Selection, Since: source.header, NoWait: v.scan.NoWait, DueAt: v.commonTime,
			})
			return err
		})
	})
	if err == nil && slices.ContainsFunc(found, func(shard kv.Rechecked) bool { return shard.Due }) { // L5
		if v.commonTime != 0 { // the row is locked, so its expiry has to wait for a transaction
			return errors.Join(errSnapshotDisturbed(), collect.ErrNeedsWrites)
		}
		v.wasDue = true
		return errSnapshotDisturbed()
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
		"keys in the range changed at each attempt to read all shards at one moment: "+
			"try again, list a narrower range, "+
			"leave out snapshot=true, or use a token that may read all keys, for which writes wait")
}

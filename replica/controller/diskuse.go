package controller

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
)

// diskUse keeps disk use in proportion to the data.
// docs/configuration.md has the limit.
type diskUse struct {
	*env
	fsm      *fsm
	busy     atomic.Bool // a snapshot is being taken, or the log file copied
	copiedAt uint64      // bytes that had ever been logged when the log file was last copied
	// after a snapshot that has failed; guarded by busy
	pause     time.Duration
	notBefore time.Time
}

// SnapshotTimeout is longer than the snapshot of any shard takes. Who gives up earlier would ask
// for a second one while the first is still written.
const SnapshotTimeout = time.Hour

// logBounds returns after how many bytes of log a snapshot is due, and how many bytes stay in the
// log behind it: as much as there is data, and half of that. With more log than data, a follower
// that fell behind would be faster with a snapshot. Data counts as LogLeastBytes at least.
func (u *diskUse) logBounds() (due, trailing uint64) {
	t := &u.cfg.Tuning
	data := max(u.fsm.view().Bytes(), t.LogLeastBytes)
	return min(u.scaled(t.SnapshotBytes), data), min(t.TrailingBytes, data/2)
}

// largeShardBytes is the unit of data: a distance is multiplied by the number of full units.
const largeShardBytes = 256 << 20

// scaled returns a distance between snapshots for the size of this shard.
func (u *diskUse) scaled(distance uint64) uint64 { return scaleByData(distance, u.fsm.view().Bytes()) }

// scaleByData lets a distance grow in proportion to large data. A snapshot writes all data, so
// otherwise a shard of ten times the size would write ten times as much for each put.
func scaleByData(distance, dataBytes uint64) uint64 {
	factor := max(1, dataBytes/largeShardBytes)
	return min(distance, math.MaxUint64/factor) * factor
}

// scaleSnapshotThreshold tells raft after how many entries a snapshot is due.
func (u *diskUse) scaleSnapshotThreshold() {
	r, entries := u.guard.Raft(), u.scaled(u.cfg.Tuning.SnapshotThreshold)
	// Guard G23, repeated snapshot: raft subtracts the index of the snapshot from the last one of
	// the log, without a sign. After a snapshot was installed the difference is huge, until the
	// next entry comes.
	if u.stores.Log.Stored() < u.fsm.snapshots.index.Load() {
		entries = math.MaxUint64
	}
	if r != nil && r.ReloadableConfig().SnapshotThreshold != entries {
		u.guard.Reload(r, "change the snapshot threshold", func(config *raft.ReloadableConfig) { config.SnapshotThreshold = entries })
	}
}

// bound takes a snapshot when one is due by the size of the log, and frees disk space. Raft
// itself only counts entries, and only every SnapshotInterval.
func (u *diskUse) bound() {
	u.scaleSnapshotThreshold()
	due, _ := u.logBounds()
	logged := u.stores.Log.Size.Between(u.fsm.snapshots.index.Load(), u.fsm.view().Index())
	// A pause is the cheapest time for a snapshot, and a restart is faster with it.
	isEarly := logged >= due/2 && u.life.caughtUp.Load() && !u.fsm.isBusy()
	isDue := logged >= due || isEarly
	// before it has caught up the node does not know the size of the data
	hasFreed := u.fsm.snapshots.freed.Load() && u.life.caughtUp.Load()
	if !isDue && !hasFreed || !u.busy.CompareAndSwap(false, true) {
		return
	}
	u.life.tasks.Go(func() { // Close waits for all: the caller is one of them
		defer u.busy.Store(false)
		if isEarly { // while writes go on, they would map the pages again
			u.stores.ReleasePages()
			defer u.stores.ReleasePages() // deleting entries reads them
		}
		if isDue {
			u.takeDueSnapshot()
		}
		if u.life.caughtUp.Load() && u.fsm.snapshots.freed.Swap(false) {
			u.freeDiskSpace()
		}
	})
}

// takeDueSnapshot waits longer after each failure: an attempt may fill the disk for a moment.
func (u *diskUse) takeDueSnapshot() {
	if time.Now().Before(u.notBefore) {
		return
	}
	ctx, cancel := context.WithTimeout(u.ctx, SnapshotTimeout)
	defer cancel()
	if _, err := u.takeSnapshot(ctx); err != nil {
		u.pause = min(max(2*u.pause, u.cfg.pollInterval()), time.Minute)
		u.notBefore = time.Now().Add(u.pause)
		u.log.Debug("snapshot by log size not taken", "error", err, "again_in", u.pause)
		return
	}
	u.pause = 0
}

// freeDiskSpace removes old snapshots and replaces the log file if they are much larger than
// needed.
func (u *diskUse) freeDiskSpace() {
	if err := u.stores.Snapshots.RemoveLarge(int64(u.cfg.Tuning.LogLeastBytes)); err != nil {
		u.log.Warn("an old snapshot could not be removed", "error", err)
	}
	size, isLarge := u.logFileIsLarge()
	if !isLarge {
		return
	}
	started := time.Now()
	u.copiedAt = u.stores.Log.Size.Written()
	if err := u.stores.Shrink(u.ctx); err != nil {
		if u.ctx.Err() == nil {
			u.log.Warn("the log file could not be made smaller: it is tried again later", "error", err)
		}
		return
	}
	if smaller, err := u.stores.FileBytes(); err == nil {
		u.log.Info("log file replaced by a smaller copy", "bytes_before", size, "bytes", smaller, "took", time.Since(started))
	}
}

// logFileIsLarge reports whether the log file should be copied: it has three times the size that
// the log may need (bbolt itself takes up to twice that), and since the last copy more was written
// than there is to copy. Entries that are about to be deleted are not worth a copy.
func (u *diskUse) logFileIsLarge() (size int64, isLarge bool) {
	if u.stores.Log.IsShortening() {
		return 0, false
	}
	size, err := u.stores.FileBytes()
	due, trailing := u.logBounds()
	if err != nil || size <= 3*int64(due+trailing) {
		return size, false
	}
	first, err := u.stores.Log.FirstIndex()
	return size, err == nil && u.stores.Log.Size.Written()-u.copiedAt >= u.stores.Log.Size.Since(first)
}

// limitTrailing lowers raft's TrailingLogs, which counts entries, to the number that fits into the
// bytes that may stay behind a snapshot. It never raises it above the flag.
func (u *diskUse) limitTrailing(r *raft.Raft) {
	_, trailing := u.logBounds()
	entries := u.stores.Log.Size.Newest(trailing, u.fsm.snapshots.index.Load())
	u.guard.Reload(r, "limit trailing logs", func(config *raft.ReloadableConfig) {
		config.TrailingLogs = max(min(u.cfg.Tuning.TrailingLogs, entries), 1)
	})
}

func (u *diskUse) takeSnapshot(ctx context.Context) (uint64, error) {
	r := u.guard.Raft()
	if r == nil {
		return 0, newError(wire.CodeNotReady, u.cfg.notStartedDetail())
	}
	timeout := time.Minute
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	u.limitTrailing(r)
	future := r.Snapshot()
	if err := u.guard.Await(future, timeout); err != nil && err != raft.ErrNothingNewToSnapshot {
		return 0, newError(wire.CodeConflict, "no snapshot could be taken: "+err.Error())
	}
	index, err := u.stores.Snapshots.NewestDurable() // a later one may be arriving from the leader
	if err != nil {
		return 0, newError(wire.CodeInternal, "snapshots cannot be listed: "+err.Error())
	}
	return index, nil
}

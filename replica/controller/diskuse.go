package controller

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftguard"
)

// diskUse keeps a replica's disk usage proportional to the size of its data, by taking snapshots
// and shrinking the log. docs/configuration.md states the resulting limit.
type diskUse struct {
	*env
	fsm      *fsm
	busy     atomic.Bool // a snapshot is being taken, or the log file is being copied
	copiedAt uint64      // the total number of bytes written to the log when its file was last copied
	// The backoff after a failed snapshot. Both fields are guarded by busy.
	pause     time.Duration
	notBefore time.Time
}

// SnapshotTimeout is longer than it takes to write a snapshot of any shard. A caller that gave up
// earlier would request a second snapshot while the first is still being written.
const SnapshotTimeout = time.Hour

// logBounds returns two sizes in bytes. due is how much new log triggers a snapshot: at most the
// size of the data. trailing is how much log is kept after a snapshot: at most half the size of the
// data. Keeping more log than data would be pointless, because a lagging follower would catch up
// faster from a snapshot. Small data is counted as LogLeastBytes.
func (u *diskUse) logBounds() (due, trailing uint64) {
	t := &u.cfg.Tuning
	data := max(u.fsm.view().Bytes(), t.LogLeastBytes)
	return min(u.scaled(t.SnapshotBytes), data), min(t.TrailingBytes, data/2)
}

// logBytesForCopies returns how much log a leader keeps for a member that is catching up from a
// snapshot. When the copy begins, the log after the snapshot is at most as large as the data. If
// the link is faster than the writes, less than that is added while the snapshot is in transit.
func (u *diskUse) logBytesForCopies() uint64 {
	return 2 * max(u.fsm.view().Bytes(), u.cfg.Tuning.LogLeastBytes)
}

// largeShardBytes is the unit for scaleByData: the distance between snapshots is multiplied by the
// number of times that the data contains this size.
const largeShardBytes = 256 << 20

// scaled adjusts a distance between snapshots, in entries or bytes, to the size of this shard.
func (u *diskUse) scaled(distance uint64) uint64 { return scaleByData(distance, u.fsm.view().Bytes()) }

// scaleByData increases the distance between snapshots in proportion to the size of a large shard.
// A snapshot writes all data, so with a fixed distance a shard of ten times the size would write
// ten times as many bytes per put.
func scaleByData(distance, dataBytes uint64) uint64 {
	factor := max(1, dataBytes/largeShardBytes)
	return min(distance, math.MaxUint64/factor) * factor
}

// scaleSnapshotThreshold tells raft after how many entries a snapshot is due.
func (u *diskUse) scaleSnapshotThreshold() {
	r, entries := u.guard.Raft(), u.scaled(u.cfg.Tuning.SnapshotThreshold)
	// Guard G23, repeated snapshot: to count the new entries, raft subtracts the snapshot's index
	// from the log's last index, using unsigned numbers. After a snapshot from the leader was
	// installed, the log ends before the snapshot, so the difference wraps around until the next
	// entry arrives.
	if u.stores.Log.Stored() < u.fsm.snapshots.index.Load() {
		entries = math.MaxUint64
	}
	if r != nil && r.ReloadableConfig().SnapshotThreshold != entries {
		u.guard.Reload(r, "change the snapshot threshold", func(config *raft.ReloadableConfig) {
			config.SnapshotThreshold = entries
		})
	}
}

// bound takes a snapshot if the log has grown or the data has shrunk enough, and frees disk space.
// Raft's own trigger is not sufficient, because it counts entries rather than bytes and checks only
// once per SnapshotInterval.
func (u *diskUse) bound() {
	u.scaleSnapshotThreshold()
	due, _ := u.logBounds()
	logged := u.stores.Log.Size.Between(u.fsm.snapshots.index.Load(), u.fsm.view().Index())
	// Take the snapshot early if writes have paused. It is cheapest then, and it speeds up the next
	// restart.
	isEarly := logged >= due/2 && u.life.caughtUp.Load() && !u.fsm.isBusy()
	isDue := logged >= due || isEarly || u.snapshotIsOversized()
	if instance := u.guard.Instance(); instance != nil && !u.busy.Load() && instance.HaveCopiesEnded() {
		isDue = true
	}
	// Free no space before the replica has caught up, because until then it does not know the size
	// of the data.
	hasFreed := u.fsm.snapshots.freed.Load() && u.life.caughtUp.Load()
	if (!isDue && !hasFreed) || !u.busy.CompareAndSwap(false, true) {
		return
	}
	u.life.tasks.Go(func() { // safe during Close, because the calling goroutine is itself one of the tasks
		defer u.busy.Store(false)
		if isEarly { // release pages only while idle, because writes would map them again immediately
			u.stores.ReleasePages()
			defer u.stores.ReleasePages() // and again afterwards, because deleting log entries maps their pages
		}
		if isDue {
			u.takeDueSnapshot()
		}
		if u.life.caughtUp.Load() && u.fsm.snapshots.freed.Swap(false) {
			u.freeDiskSpace()
		}
	})
}

// snapshotIsOversized reports whether more than half of the data in the newest snapshot has been
// deleted. A delete of a prefix or an expiry adds almost nothing to the log, so the size of the log
// would not cause the snapshot that frees this space.
func (u *diskUse) snapshotIsOversized() bool {
	limit := 2*u.fsm.view().Bytes() + u.cfg.Tuning.LogLeastBytes
	return u.life.caughtUp.Load() && u.fsm.snapshots.dataBytes.Load() > limit
}

// takeDueSnapshot takes a snapshot. It backs off after each failure, because every attempt may fill
// the disk for a moment.
func (u *diskUse) takeDueSnapshot() {
	if time.Now().Before(u.notBefore) {
		return
	}
	ctx, cancel := context.WithTimeout(u.ctx, SnapshotTimeout)
	defer cancel()
	if _, err := u.takeSnapshot(ctx); err != nil {
		u.pause = min(max(2*u.pause, u.cfg.pollInterval()), time.Minute)
		u.notBefore = time.Now().Add(u.pause)
		u.log.Debug("a snapshot is due, but taking it failed",
			"error", err, "again_in", u.pause)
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
		u.log.Info("log file replaced by a smaller copy",
			"bytes_before", size, "bytes", smaller, "took", time.Since(started))
	}
}

// logFileIsLarge reports whether the log file should be replaced by a compacted copy. Two
// conditions must hold: the file is more than three times as large as the log can get (bbolt itself
// needs up to twice the size), and at least as many bytes were written since the last copy as would
// have to be copied now. It reports false while old entries are being deleted, because copying them
// would be wasted work.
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

// limitTrailing converts the byte limit for the log that is kept after a snapshot into a number of
// entries, and sets raft's TrailingLogs to that number. The value never exceeds --trailing-logs.
func (u *diskUse) limitTrailing(instance *raftguard.Instance) {
	_, trailing := u.logBounds()
	deletable := min(u.fsm.snapshots.index.Load(), instance.FirstEntryForCopies()-1)
	entries := u.stores.Log.Size.Newest(trailing, deletable)
	u.guard.Reload(instance.Raft(), "limit trailing logs", func(config *raft.ReloadableConfig) {
		config.TrailingLogs = max(min(u.cfg.Tuning.TrailingLogs, entries), 1)
	})
}

func (u *diskUse) takeSnapshot(ctx context.Context) (uint64, error) {
	instance := u.guard.Instance()
	if instance == nil {
		return 0, newError(wire.CodeNotReady, u.cfg.notStartedDetail())
	}
	timeout := time.Minute
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	u.limitTrailing(instance)
	future := instance.Raft().Snapshot()
	if err := u.guard.Await(future, timeout); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return 0, newError(wire.CodeConflict, "no snapshot could be taken: "+err.Error())
	}
	// Use NewestDurable rather than Newest, because a later snapshot may still be arriving from the
	// leader.
	index, err := u.stores.Snapshots.NewestDurable()
	if err != nil {
		return 0, newError(wire.CodeInternal, "snapshots cannot be listed: "+err.Error())
	}
	return index, nil
}

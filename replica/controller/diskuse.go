package controller

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// diskUse is what superviseHealth needs to keep disk use in proportion to the data.
// docs/configuration.md has the limit.
type diskUse struct {
	snapshot atomic.Uint64 // index that the newest finished snapshot ends at
	// a snapshot was stored, or the beginning of the log deleted, since boundDiskUse last freed
	// space; also true at the start
	freed    atomic.Bool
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
func (c *Controller) logBounds() (due, trailing uint64) {
	t := &c.cfg.Tuning
	data := max(c.View().Bytes(), t.LogLeastBytes)
	return min(c.scaled(t.SnapshotBytes), data), min(t.TrailingBytes, data/2)
}

// largeShardBytes is the unit of data: a distance is multiplied by the number of full units.
const largeShardBytes = 256 << 20

// scaled returns a distance between snapshots for the size of this shard.
func (c *Controller) scaled(distance uint64) uint64 { return scaleByData(distance, c.View().Bytes()) }

// scaleByData lets a distance grow in proportion to large data. A snapshot writes all data, so
// otherwise a shard of ten times the size would write ten times as much for each put.
func scaleByData(distance, dataBytes uint64) uint64 {
	factor := max(1, dataBytes/largeShardBytes)
	return min(distance, math.MaxUint64/factor) * factor
}

// scaleSnapshotThreshold tells raft after how many entries a snapshot is due.
func (c *Controller) scaleSnapshotThreshold() {
	r, entries := c.raft(), c.scaled(c.cfg.Tuning.SnapshotThreshold)
	// Guard G23: raft subtracts the index of the snapshot from the last one of the log, without a
	// sign. After a snapshot was installed the difference is huge, until the next entry comes.
	if c.stores.Log.Stored() < c.use.snapshot.Load() {
		entries = math.MaxUint64
	}
	if r != nil && r.ReloadableConfig().SnapshotThreshold != entries {
		c.reload(r, "change the snapshot threshold", func(config *raft.ReloadableConfig) { config.SnapshotThreshold = entries })
	}
}

// boundDiskUse takes a snapshot when one is due by the size of the log, and frees disk space. Raft
// itself only counts entries, and only every SnapshotInterval.
func (c *Controller) boundDiskUse() {
	c.scaleSnapshotThreshold()
	due, _ := c.logBounds()
	logged := c.stores.Log.Size.Between(c.use.snapshot.Load(), c.View().Index())
	// A pause is the cheapest time for a snapshot, and a restart is faster with it.
	isEarly := logged >= c.scaled(c.cfg.Tuning.SnapshotBytes)/2 && c.caughtUp.Load() && !c.fsm.isBusy()
	isDue := logged >= due || isEarly
	// before it has caught up the node does not know the size of the data
	hasFreed := c.use.freed.Load() && c.caughtUp.Load()
	if !isDue && !hasFreed || !c.use.busy.CompareAndSwap(false, true) {
		return
	}
	c.joined.Add(1) // Close waits for all: the caller is one of them
	go func() {
		defer c.joined.Done()
		defer c.use.busy.Store(false)
		if isEarly { // while writes go on, they would map the pages again
			c.stores.ReleasePages()
			defer c.stores.ReleasePages() // deleting entries reads them
		}
		if isDue {
			c.takeDueSnapshot()
		}
		if c.caughtUp.Load() && c.use.freed.Swap(false) {
			c.freeDiskSpace()
		}
	}()
}

// takeDueSnapshot waits longer after each failure: an attempt may fill the disk for a moment.
func (c *Controller) takeDueSnapshot() {
	if time.Now().Before(c.use.notBefore) {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, SnapshotTimeout)
	defer cancel()
	if _, err := c.Snapshot(ctx); err != nil {
		c.use.pause = min(max(2*c.use.pause, c.tick()), time.Minute)
		c.use.notBefore = time.Now().Add(c.use.pause)
		c.log.Debug("snapshot by log size not taken", "error", err, "again_in", c.use.pause)
		return
	}
	c.use.pause = 0
}

// freeDiskSpace removes old snapshots and replaces the log file if they are much larger than
// needed.
func (c *Controller) freeDiskSpace() {
	if err := c.stores.Snapshots.RemoveLarge(int64(c.cfg.Tuning.LogLeastBytes)); err != nil {
		c.log.Warn("an old snapshot could not be removed", "error", err)
	}
	size, isLarge := c.logFileIsLarge()
	if !isLarge {
		return
	}
	started := time.Now()
	c.use.copiedAt = c.stores.Log.Size.Written()
	if err := c.stores.Shrink(c.ctx); err != nil {
		if c.ctx.Err() == nil {
			c.log.Warn("the log file could not be made smaller: it is tried again later", "error", err)
		}
		return
	}
	if smaller, err := c.stores.FileBytes(); err == nil {
		c.log.Info("log file replaced by a smaller copy", "bytes_before", size, "bytes", smaller, "took", time.Since(started))
	}
}

// logFileIsLarge reports whether the log file should be copied: it has three times the size that
// the log may need (bbolt itself takes up to twice that), and since the last copy more was written
// than there is to copy. Entries that are about to be deleted are not worth a copy.
func (c *Controller) logFileIsLarge() (size int64, isLarge bool) {
	if c.stores.Log.IsShortening() {
		return 0, false
	}
	size, err := c.stores.FileBytes()
	due, trailing := c.logBounds()
	if err != nil || size <= 3*int64(due+trailing) {
		return size, false
	}
	first, err := c.stores.Log.FirstIndex()
	return size, err == nil && c.stores.Log.Size.Written()-c.use.copiedAt >= c.stores.Log.Size.Since(first)
}

// limitTrailing lowers raft's TrailingLogs, which counts entries, to the number that fits into the
// bytes that may stay behind a snapshot. It never raises it above the flag.
func (c *Controller) limitTrailing(r *raft.Raft) {
	_, trailing := c.logBounds()
	entries := c.stores.Log.Size.Newest(trailing, c.use.snapshot.Load())
	c.reload(r, "limit trailing logs", func(config *raft.ReloadableConfig) {
		config.TrailingLogs = max(min(c.cfg.Tuning.TrailingLogs, entries), 1)
	})
}

// noteSnapshot remembers that a snapshot was stored.
func (c *Controller) noteSnapshot(index uint64) {
	c.use.snapshot.Store(max(c.use.snapshot.Load(), index)) // raft stores one at a time
	c.use.freed.Store(true)
}

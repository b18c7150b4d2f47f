package node

import (
	"context"
	"io/fs"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/await"
)

const (
	// diskPerData is how many bytes of disk one byte of data usually needs, for two finished
	// snapshots, a snapshot that is being written, and the log.
	diskPerData = 5
	// capacityInterval is the time between two measurements of the free disk space.
	capacityInterval = 10 * time.Second
)

// capacity tracks how much data the node can hold. That is its memory quota, or less if its disk is
// too small for the quota.
type capacity struct {
	quota     uint64
	fixed     uint64 // bytes of disk that the node needs without any data
	directory string
	freeSpace func(directory string) (bytes uint64, known bool)
	reported  atomic.Uint64
}

func newCapacity(cfg Config) *capacity {
	c := &capacity{
		quota:     cfg.MemoryQuota,
		fixed:     cfg.Tuning.JournalBytes + uint64(cfg.Tuning.DiskReserveBytes),
		directory: cfg.DataDir,
		freeSpace: freeSpace,
	}
	c.update()
	return c
}

// bytes returns the current capacity, which is at least 1.
func (c *capacity) bytes() uint64 { return c.reported.Load() }

// run measures the disk periodically until ctx ends, because other programs may fill the disk, and
// it may be enlarged.
func (c *capacity) run(ctx context.Context) {
	for await.Sleep(ctx, capacityInterval) {
		c.update()
	}
}

// update measures the capacity again. It ignores changes of up to a fifth, because every change may
// cause replicas to move.
func (c *capacity) update() {
	if now, old := c.measure(), c.bytes(); max(now, old)-min(now, old) > old/5 {
		c.reported.Store(now)
	}
}

// measure computes the capacity. It counts the node's own files as available space, so that the
// result does not depend on how much the node already stores.
func (c *capacity) measure() uint64 {
	space, known := c.freeSpace(c.directory)
	// the directory may not exist yet, so try its ancestors
	for path := c.directory; !known && path != filepath.Dir(path); {
		path = filepath.Dir(path)
		space, known = c.freeSpace(path)
	}
	forData := func() uint64 { return (space - min(space, c.fixed)) / diskPerData }
	if !known || forData() >= c.quota {
		return c.quota
	}
	space += directoryBytes(c.directory)
	return max(min(forData(), c.quota), 1)
}

// directoryBytes returns the total size of the files under directory. It skips files that cannot be
// read, because files can be deleted during the walk.
func directoryBytes(directory string) (sum uint64) {
	_ = filepath.WalkDir(directory, func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				sum += uint64(info.Size())
			}
		}
		return nil
	})
	return sum
}

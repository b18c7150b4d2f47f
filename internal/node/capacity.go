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
	// diskPerData is how many bytes of disk a byte of data usually needs: two snapshots, one that
	// is being written, and the log.
	diskPerData = 5
	// capacityInterval is the time between two looks at the disk.
	capacityInterval = 10 * time.Second
)

// capacity is how much data the node is made for: its memory quota, or less if its disk is small.
type capacity struct {
	quota     uint64
	fixed     uint64 // bytes of disk that the node needs without any data
	directory string
	freeSpace func(directory string) (bytes uint64, known bool)
	reported  atomic.Uint64
}

func newCapacity(cfg Config) *capacity {
	c := &capacity{quota: cfg.MemoryQuota, fixed: cfg.Tuning.JournalBytes + uint64(cfg.Tuning.DiskReserveBytes), directory: cfg.DataDir, freeSpace: freeSpace}
	c.update()
	return c
}

// bytes is at least 1.
func (c *capacity) bytes() uint64 { return c.reported.Load() }

// run follows the disk until ctx ends: other programs may fill it, and it may be enlarged.
func (c *capacity) run(ctx context.Context) {
	for await.Sleep(ctx, capacityInterval) {
		c.update()
	}
}

// update ignores changes by less than a fifth, because each change may move replicas.
func (c *capacity) update() {
	if now, old := c.measure(), c.bytes(); max(now, old)-min(now, old) > old/5 {
		c.reported.Store(now)
	}
}

// measure counts the node's own files as space, so the result does not depend on what it stores.
func (c *capacity) measure() uint64 {
	space, known := c.freeSpace(c.directory)
	for path := c.directory; !known && path != filepath.Dir(path); { // it may not be made yet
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

// directoryBytes leaves out files that cannot be read: they are deleted while it counts.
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

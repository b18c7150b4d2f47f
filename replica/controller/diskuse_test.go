package controller

import (
	"context"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// directoryBytes is what all files in the directory take.
func directoryBytes(t *testing.T, directory string) (sum int64) {
	t.Helper()
	must(t, filepath.WalkDir(directory, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return nil // the node removes files meanwhile
		}
		if info, err := entry.Info(); err == nil {
			sum += info.Size()
		}
		return nil
	}))
	return sum
}

// TestDiskUseFollowsData: overwriting does not fill the disk, restarts don't either, and what was
// deleted is given back: the log's entries, the space in its file, and the old snapshot.
func TestDiskUseFollowsData(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const value, keys = 64 << 10, 16 // 1 MiB
		s := newTestShard(t, 1, func(_ int, cfg *Config) { cfg.Tuning.LogLeastBytes = 64 << 10 })
		use := func() int64 { return directoryBytes(t, s.directories[0]) - int64(fastTuning().JournalBytes) }
		for round := range 8 {
			for n := range keys {
				s.mustPut(fmt.Sprint("k", n), strings.Repeat("v", value))
			}
			// A snapshot or a copy of the log may be under way.
			eventually(t, "the disk use to be in proportion to the data", func() bool {
				return use() <= 10*keys*value+1<<20
			})
			if round%4 == 3 {
				s.stop(0)
				s.start(0)
			}
		}
		c := s.nodes[s.leader()]
		if _, err := c.Snapshot(context.Background()); err != nil {
			t.Fatal(err)
		}
		for n := range keys {
			_, err := c.Propose(context.Background(), store.Command{
				Kind: store.CommandDelete,
				Key:  fmt.Append(nil, "k", n),
			})
			must(t, err)
		}
		s.mustPut("small", "v")
		eventually(t, "the space to be given back", func() bool { return use() < keys*value/2 })
		if s.mustPut("after", "v"); s.nodes[0].View().Keys() != 2 {
			t.Errorf("%d keys", s.nodes[0].View().Keys())
		}
	})
}

func TestSnapshotIsTakenEarlyInAPause(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, func(_ int, cfg *Config) {
			cfg.Tuning.SnapshotBytes, cfg.Tuning.LogLeastBytes, cfg.Tuning.SnapshotThreshold = 1<<30, 1<<20, 1<<20
		})
		s.mustPut("k", strings.Repeat("v", 600<<10))
		c := s.nodes[s.leader()]
		eventually(t, "a snapshot before it is due", func() bool { return c.fsm.snapshots.index.Load() > 0 })
	})
}

func TestLargeShardsTakeSnapshotsLessOften(t *testing.T) {
	for _, c := range []struct{ distance, dataBytes, want uint64 }{
		{8192, 0, 8192},
		{8192, 511 << 20, 8192},
		{8192, 512 << 20, 16384},
		{128 << 20, 2 << 30, 1 << 30},
		{math.MaxUint64, 512 << 20, math.MaxUint64 - 1},
	} {
		if got := scaleByData(c.distance, c.dataBytes); got != c.want {
			t.Errorf("%d with %d bytes of data: got %d, want %d", c.distance, c.dataBytes, got, c.want)
		}
	}
}

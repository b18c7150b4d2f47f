package controller

import (
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func TestG23InstalledSnapshotIsNotWrittenAgain(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		const late, threshold = 2, 20
		s := newTestShard(t, 3, func(_ int, cfg *Config) {
			cfg.Tuning.TrailingLogs = 1
			cfg.Tuning.SnapshotInterval = time.Second
			cfg.Tuning.SnapshotThreshold = threshold
		})
		write := func() {
			for n := range threshold {
				s.mustPut(fmt.Sprint("k", n), "v")
			}
		}
		newestAfterPause := func(node int) string {
			time.Sleep(5 * time.Second) // virtual time, in which raft looks whether a snapshot is due
			list, err := s.nodes[node].stores.Snapshots.List()
			if err != nil || len(list) == 0 {
				t.Fatalf("node %d has no snapshot: %v", node, err)
			}
			return list[0].ID
		}
		s.lead(0)
		s.allReady()
		s.stop(late)
		write()
		newestAfterPause(0)
		s.start(late)
		s.allSee("k0", "v")
		installed := newestAfterPause(late)
		if now := newestAfterPause(late); now != installed {
			t.Errorf("without any write, snapshot %s was replaced by %s", installed, now)
		}
		if write(); newestAfterPause(late) == installed {
			t.Error("no snapshot is taken after new writes")
		}
	})
}

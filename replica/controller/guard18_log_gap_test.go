package controller

import (
	"bytes"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG18OldEntriesAreNotSent: a replica has entries that were never committed, installs a snapshot
// beyond them, and is elected. It must not send them to a replica that lags, neither while its
// first write is under way nor afterwards. Found by the simulator, seed 9214.
func TestG18OldEntriesAreNotSent(t *testing.T) {
	memnet.Run(t, "first write is fast", func(t *testing.T) { testOldEntriesAreNotSent(t, false) })
	memnet.Run(t, "first write hangs", func(t *testing.T) { testOldEntriesAreNotSent(t, true) })
}

func testOldEntriesAreNotSent(t *testing.T, firstWriteHangs bool) {
	const elected, lagging = 3, 4
	s := newLinkedShard(t, 5, func(i int, cfg *Config) {
		neverElects(cfg)
		cfg.Tuning.DiskStallTimeout = time.Minute
		cfg.Tuning.MaxAppendEntries = 1 // raft sends no message that would reach into the gap
		if i != elected {
			cfg.Tuning.TrailingLogs = 1
		}
	})
	s.electFirst(0)
	s.mustPut("k", "first")
	s.allSee("k", "first")
	s.stop(lagging)
	s.installSnapshotOverUncommitted(elected)

	if firstWriteHangs {
		s.logs[elected].hold()
	}
	must(t, s.fakePeer(1).TimeoutNow("n3", "n3", &raft.TimeoutNowRequest{RPCHeader: s.header(1)},
		&raft.TimeoutNowResponse{}))
	eventually(t, "n3 to be elected", func() bool { return s.nodes[elected].raft().State() == raft.Leader })
	var gotUncommitted atomic.Bool
	s.prepared = func(_ int, c *Controller) {
		c.stores.Log.LogStore = searchedLog{c.stores.Log.LogStore, []byte("never"), &gotUncommitted}
	}
	s.start(lagging)
	time.Sleep(5 * time.Second) // virtual time, in which the leader sends all that it can
	s.logs[elected].release()
	s.mustPutAt(elected, "k", "last")
	s.allSee("k", "last")
	if gotUncommitted.Load() {
		t.Error("the replica that lags got an entry that was never committed")
	}
}

// TestG18DamagedOldSnapshotStopsNoFollower: the log goes on after the new snapshot, although the
// snapshots cannot be listed.
func TestG18DamagedOldSnapshotStopsNoFollower(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, _ := installBesideDamagedSnapshot(t, 5)
		s.mustPut("k", "last")
		s.allSee("k", "last")
		if err := s.nodes[2].stores.Log.GetLog(1, new(raft.Log)); err != raft.ErrLogNotFound {
			t.Errorf("an entry before the gap: %v", err)
		}
	})
}

// installSnapshotOverUncommitted leaves node i with a log that ends with uncommitted entries, and
// with a later snapshot of all that is committed. Nodes 0 to 2 must be a majority.
func (s *linkedShard) installSnapshotOverUncommitted(i int) {
	s.t.Helper()
	s.stop(i)
	s.contradict(i, 5)
	s.lead(1) // later entries are of a later term than the uncommitted ones
	for n := range 30 {
		s.mustPutAt(1, fmt.Sprint("k", n), "acknowledged")
	}
	index, err := s.nodes[1].Snapshot(s.t.Context())
	must(s.t, err)
	s.prepared = func(i int, c *Controller) { c.stores.Log.LogStore = gatedLog{c.stores.Log.LogStore, s.logs[i]} }
	s.start(i)
	eventually(s.t, "the snapshot to be installed", func() bool {
		r := s.nodes[i].raft()
		return r != nil && r.CommitIndex() >= index
	})
	if end := s.nodes[i].stores.Log.Stored(); end >= index {
		s.t.Fatalf("the log ends at %d, not before the snapshot at %d", end, index)
	}
}

// searchedLog notes whether an entry that contains text is stored.
type searchedLog struct {
	raft.LogStore
	text  []byte
	found *atomic.Bool
}

func (s searchedLog) StoreLogs(logs []*raft.Log) error {
	for _, entry := range logs {
		if bytes.Contains(entry.Data, s.text) {
			s.found.Store(true)
		}
	}
	return s.LogStore.StoreLogs(logs)
}

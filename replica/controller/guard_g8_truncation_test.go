package controller

import (
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/wire"
)

// TestG8HalfDoneTruncationIsRepaired: a follower removes entries that contradict its leader's, and
// then fails to store the leader's. Raft still counts on the removed entries (a TODO in its
// appendEntries) and refuses all messages.
func TestG8HalfDoneTruncationIsRepaired(t *testing.T) {
	memnet.Test(t, testG8HalfDoneTruncationIsRepaired)
}

func testG8HalfDoneTruncationIsRepaired(t *testing.T) {
	s := newLinkedShard(t, 3, func(i int, cfg *Config) {
		cfg.Tuning.BatchOperations, cfg.Tuning.BatchesInFlight = 1, 32
		if i == 0 {
			neverElects(cfg)
		}
	})
	s.lead(0)
	s.allReady()
	s.mustPut("before", "1")
	s.allSee("before", "1")
	s.cutBoth(0, 1, 2)
	c := s.nodes[0]
	last := c.raft().LastIndex()
	for n := range 20 { // stored by n0 alone
		c.Start(put("never", fmt.Sprint("acknowledged", n)))
	}
	eventually(t, "n0 to store what nobody else has", func() bool { return c.raft().LastIndex() >= last+20 })
	s.mustPutAt(s.leader(0), "meanwhile", "2")
	s.fillDisk(0)
	s.heal()
	eventually(t, "n0 to drop what contradicts its leader", func() bool {
		stored, err := c.stores.Log.LastIndex()
		return err == nil && stored < c.raft().LastIndex()
	})
	eventually(t, "the disk to count as full", func() bool { return c.disk.State() == raftstore.DiskFull })
	s.freeDisk(0)
	s.allReady()
	s.allSee("meanwhile", "2")
	s.mustPut("after", "3")
	s.allSee("after", "3")
	if got, err := s.get(0, "never", wire.Linearizable); err != nil || got != "" {
		t.Fatalf("n0 reads %q, %v", got, err)
	}
	s.sameLogs(s.leader(), 0, 1)
}

// TestG8UnrestoredSnapshotIsRestored: a follower stored a snapshot and could not read it at once.
// It must restore it later by itself: the snapshot of the next leader may end earlier, and raft
// would delete that as the older one.
func TestG8UnrestoredSnapshotIsRestored(t *testing.T) {
	memnet.Test(t, testG8UnrestoredSnapshotIsRestored)
}

func testG8UnrestoredSnapshotIsRestored(t *testing.T) {
	s := newLinkedShard(t, 3, func(_ int, cfg *Config) { cfg.Tuning.TrailingLogs, cfg.Tuning.SnapshotRetain = 1, 1 })
	s.lead(0)
	s.mustPut("k", "before")
	s.allSee("k", "before")
	s.cutBoth(2, 0, 1)
	s.mustPut("k", "meanwhile")
	if _, err := s.nodes[0].Snapshot(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, transport := raft.NewInmemTransport("") // writes down the addresses of members
	list, err := s.nodes[0].stores.Snapshots.List()
	must(t, err)
	meta, state, err := s.nodes[0].stores.Snapshots.Open(list[0].ID)
	must(t, err)
	sink, err := s.nodes[2].stores.Snapshots.Create(meta.Version, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, transport)
	must(t, err)
	_, err = io.Copy(sink, state)
	must(t, errors.Join(err, state.Close(), sink.Close()))
	eventually(t, "the snapshot to be restored", func() bool { return value(s.nodes[2].View(), "k") == "meanwhile" })
	s.heal()
	s.mustPut("k", "after")
	s.allSee("k", "after")
}

// TestG8OverwrittenSnapshotIsRestored: a follower begins a snapshot of its own while it receives a
// newer one. Its own ends last, and raft takes it for the newest. Raft then refuses all entries,
// and guard G5 refuses the snapshots that a leader sends instead. Found by seed 6757.
func TestG8OverwrittenSnapshotIsRestored(t *testing.T) {
	memnet.Test(t, testG8OverwrittenSnapshotIsRestored)
}

func testG8OverwrittenSnapshotIsRestored(t *testing.T) {
	s := newLinkedShard(t, 3, nil)
	s.lead(0)
	s.mustPut("k", "before")
	s.allSee("k", "before")
	s.cutBoth(2, 0, 1)
	for _, key := range []string{"a", "b", "c"} { // more than the sender's buffer
		s.mustPut(key, string(make([]byte, 300<<10)))
	}
	view, r := s.nodes[0].View(), s.nodes[2].raft()
	content := snapshotBytes(t, view)
	slow, sender := io.Pipe()
	own := make(chan raft.SnapshotFuture, 1)
	go func() {
		_, _ = sender.Write(content[:len(content)-1])
		time.Sleep(time.Millisecond) // virtual time passes when all goroutines wait
		own <- r.Snapshot()
		time.Sleep(time.Millisecond)
		_, _ = sender.Write(content[len(content)-1:])
		sender.Close()
	}()
	_, err := s.installSnapshotFrom(0, 2, view.Term(), view, slow, len(content))
	must(t, errors.Join(err, (<-own).Error()))
	if r.LastIndex() >= view.Index() {
		t.Fatal("raft still knows the newer snapshot: this test proves nothing")
	}
	eventually(t, "raft to know the newer snapshot", func() bool {
		r := s.nodes[2].raft()
		return r != nil && r.LastIndex() >= view.Index()
	})
	s.heal()
	s.mustPut("k", "after")
	s.allSee("k", "after")
}

// TestG8SnapshotAfterHalfDoneTruncation: the snapshot ends at the entry that raft has deleted and
// still counts on. Raft then compares the next message with the term of the deleted entry.
func TestG8SnapshotAfterHalfDoneTruncation(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newShardWithLoneFollower(t)
		s.mustAppend(term, last, &raft.Log{Index: last + 1, Term: term, Type: raft.LogNoop})
		must(t, s.nodes[2].stores.Log.DeleteRange(last+1, last+1))
		s.mustInstall(t, term+1, last+1)
		time.Sleep(3 * s.nodes[2].cfg.Tuning.DiskStallTimeout) // virtual time, until the repair
		s.mustAppend(term+1, last+1, &raft.Log{Index: last + 2, Term: term + 1, Type: raft.LogNoop})
	})
}

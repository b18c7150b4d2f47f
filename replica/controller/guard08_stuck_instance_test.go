package controller

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// TestG8StuckTransferIsRepaired: after hashicorp/raft#696 has happened, a leader refuses all writes
// for ever. The node replaces its raft instance and takes writes again.
func TestG8StuckTransferIsRepaired(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(i int, cfg *Config) {
			cfg.Tuning.DiskStallTimeout = time.Minute // a slow disk must not depose n0
			if i != 0 {
				neverElects(cfg)
			}
		})
		s.lead(0)
		s.allReady()
		s.mustPut("before", "1")
		c := s.nodes[0]
		old := c.raft()
		s.leaveTransferUnfinished()
		eventually(t, "raft to be replaced", func() bool {
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			defer cancel()
			if _, err := c.Propose(ctx, put("after", "1")); err == nil && c.raft() == old {
				t.Fatal("writes work again without a repair")
			}
			return c.raft() != old
		})
		s.lead(0) // the followers may have elected another leader meanwhile
		s.mustPutAt(0, "after", "2")
		s.allSee("after", "2")
		if value, err := s.get(0, "before", wire.Linearizable); err != nil || value != "1" {
			t.Fatalf("read %q, %v", value, err)
		}
	})
}

// leaveTransferUnfinished makes hashicorp/raft#696 happen on the leader n0. Two transfers to n1,
// which does not answer, leave a goroutine that waits for n0's replication to n1. Then n1 answers
// in a later term, which ends that replication. So the goroutine waits for ever, and raft's flag
// that a transfer is under way stays set.
func (s *linkedShard) leaveTransferUnfinished() {
	s.t.Helper()
	r := s.nodes[0].raft()
	s.cutBoth(1, 0)
	s.mustPutAt(0, "n1 lacks", "this")
	refused := 0
	eventually(s.t, "a transfer to stay under way after its timeout", func() bool {
		err := r.LeadershipTransferToServer("n1", "n1").Error()
		switch {
		case errors.Is(err, raft.ErrEnqueueTimeout): // raft's main loop was busy
			return false
		case errors.Is(err, raft.ErrLeadershipTransferInProgress):
			refused++
			return refused == 10 // the first time it may be about to end
		}
		if err == nil {
			s.t.Fatal("leadership was handed to a node that is cut off")
		}
		refused = 0
		return false
	})
	later := &raft.RequestVoteRequest{RPCHeader: s.header(2), Term: r.CurrentTerm() + 1, LeadershipTransfer: true}
	must(s.t, s.fakePeer(2).RequestVote("n1", "n1", later, &raft.RequestVoteResponse{}))
	s.heal()
	eventually(s.t, "n0 to lead in a later term", func() bool {
		return r.CurrentTerm() >= later.Term && r.State() == raft.Leader
	})
}

// contradict appends n entries to the log of the stopped node i, in the term of its last entry. No
// other node has them, as if this one had led and been cut off.
func (s *testShard) contradict(i, n int) {
	s.t.Helper()
	stores := s.openStopped(i)
	defer stores.Close(s.t.Context())
	last, err := stores.Log.LastIndex()
	must(s.t, err)
	var tail raft.Log
	must(s.t, stores.Log.GetLog(last, &tail))
	var entries []*raft.Log
	for k := range n {
		entries = append(entries, &raft.Log{Index: last + 1 + uint64(k), Term: tail.Term, Type: raft.LogCommand,
			Data: store.AppendEntry(nil, store.Entry{
				Time:     1,
				Commands: []store.Command{put("never", "acknowledged")},
			})})
	}
	must(s.t, stores.Log.StoreLogs(entries))
}

// TestG8SnapshotLivelockIsRepaired makes hashicorp/raft#697 happen: a follower needs a snapshot,
// and has its last entry with another term. It refuses what follows, and gets the same snapshot
// again and again. With few trailing logs raft would even delete that entry and keep those after
// it.
func TestG8SnapshotLivelockIsRepaired(t *testing.T) {
	for _, trailing := range []uint64{1, 10240} {
		memnet.Run(t, fmt.Sprint("trailing-logs=", trailing), func(t *testing.T) { testSnapshotLivelock(t, trailing) })
	}
}

func testSnapshotLivelock(t *testing.T, trailing uint64) {
	const late = 2
	s := newTestShard(t, 3, func(i int, cfg *Config) {
		cfg.Tuning.TrailingLogs = 1
		if i == late {
			cfg.Tuning.TrailingLogs = trailing
		}
	})
	s.lead(0)
	s.mustPut("k", "first")
	s.allSee("k", "first")
	s.stop(late)
	s.lead(1) // later entries are of a later term than those that the late node makes up
	for n := range 30 {
		s.mustPut(fmt.Sprint("k", n), "acknowledged")
	}
	s.allSee("k29", "acknowledged")
	var at uint64
	for i := range late { // whoever leads later has it
		index, err := s.nodes[i].Snapshot(context.Background())
		must(t, err)
		at = max(at, index)
	}
	// The leader repeats a message from before its snapshot, which would replace the wrong entries.
	for i := range late {
		s.stop(i)
		s.start(i)
	}
	s.leader()
	s.contradict(late, 60)
	s.start(late)
	node := s.nodes[late]
	s.allSee("k29", "acknowledged")
	s.mustPut("k", "last")
	s.allSee("k", "last")
	if got, err := s.get(late, "k", wire.Linearizable); err != nil || got != "last" {
		t.Fatalf("the late node reads %q, %v", got, err)
	}
	if value(node.View(), "never") != "" {
		t.Fatal("the late node applied what was never committed")
	}
	for n := range 30 {
		if got := value(node.View(), fmt.Sprint("k", n)); got != "acknowledged" {
			t.Fatalf("k%d is %q at the late node", n, got)
		}
	}
	if node.fsm.restores.Load() == 0 {
		t.Fatalf("the late node caught up without the snapshot at %d: nothing to see", at)
	}
	s.sameLogs(s.leader(), late, at)
}

// TestG8ConflictIsFoundAfterAReadError: the first comparison of log and snapshot fails.
func TestG8ConflictIsFoundAfterAReadError(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, damaged := installBesideDamagedSnapshot(t, 60)
		time.Sleep(5 * time.Second) // virtual time, in which the comparison fails
		must(t, os.RemoveAll(damaged))
		s.mustPut("k", "last")
		s.allSee("k", "last")
	})
}

// installBesideDamagedSnapshot makes n2 install a snapshot while the directory of an older one is
// damaged. It returns that directory. The log of n2 ends with a number of uncommitted entries.
func installBesideDamagedSnapshot(t *testing.T, uncommitted int) (s *linkedShard, damaged string) {
	s = newLinkedShard(t, 3, func(i int, cfg *Config) {
		neverElects(cfg)
		if i != 2 {
			cfg.Tuning.TrailingLogs = 1
		}
	})
	s.electFirst(0)
	s.mustPut("k", "first")
	s.allSee("k", "first")
	s.stop(2)
	s.contradict(2, uncommitted)
	s.lead(1)
	for n := range 30 {
		s.mustPutAt(1, fmt.Sprint("k", n), "acknowledged")
	}
	_, err := s.nodes[1].Snapshot(t.Context())
	must(t, err)
	s.cutBoth(2, 1)
	s.start(2)
	eventually(t, "raft to run", func() bool { return s.nodes[2].raft() != nil })
	damaged = filepath.Join(s.directories[2], "snapshots", "1-1-1")
	must(t, os.Mkdir(damaged, 0o700))
	must(t, os.WriteFile(filepath.Join(damaged, "meta.json"),
		[]byte(`{"Version":1,"ID":"1-1-1","Index":1,"Term":1}`), 0o600))
	must(t, os.WriteFile(filepath.Join(damaged, "meta.sum"), []byte("wrong"), 0o600))
	if _, err := s.nodes[2].stores.Snapshots.List(); err == nil {
		t.Fatal("the damage is not noticed")
	}
	s.heal()
	s.allSee("k29", "acknowledged")
	return s, damaged
}

// sameLogs compares the terms of the entries in two logs, from index on.
func (s *testShard) sameLogs(a, b int, index uint64) {
	s.t.Helper()
	last, err := s.nodes[b].stores.Log.LastIndex()
	must(s.t, err)
	for i := index; i <= last; i++ {
		var one, other raft.Log
		if s.nodes[a].stores.Log.GetLog(i, &one) == nil && s.nodes[b].stores.Log.GetLog(i, &other) == nil &&
			one.Term != other.Term {
			s.t.Fatalf("entry %d has term %d at n%d and %d at n%d", i, one.Term, a, other.Term, b)
		}
	}
}

// TestG8HalfDoneTruncationIsRepaired: a follower removes entries that contradict its leader's, and
// then fails to store the leader's. Raft still counts on the removed entries (a TODO in its
// appendEntries) and refuses all messages.
func TestG8HalfDoneTruncationIsRepaired(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(i int, cfg *Config) {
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
			c.raft().Apply(store.AppendEntry(nil, store.Entry{
				Time:     1,
				Commands: []store.Command{put("never", fmt.Sprint(n))},
			}), 0)
		}
		eventually(t, "n0 to store what nobody else has", func() bool { return c.stores.Log.Stored() >= last+20 })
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
	})
}

// TestG8UnrestoredSnapshotIsRestored: a follower stored a snapshot and could not read it at once.
// It must restore it later by itself: the snapshot of the next leader may end earlier, and raft
// would delete that as the older one.
func TestG8UnrestoredSnapshotIsRestored(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
			cfg.Tuning.TrailingLogs = 1
			cfg.Tuning.SnapshotRetain = 1
		})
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
		sink, err := s.nodes[2].stores.Snapshots.Create(meta.Version, meta.Index, meta.Term, meta.Configuration,
			meta.ConfigurationIndex, transport)
		must(t, err)
		_, err = io.Copy(sink, state)
		must(t, errors.Join(err, state.Close(), sink.Close()))
		eventually(t, "the snapshot to be restored", func() bool {
			return value(s.nodes[2].View(), "k") == "meanwhile"
		})
		s.heal()
		s.mustPut("k", "after")
		s.allSee("k", "after")
	})
}

package raftguard

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG8LogWithoutConflictStays: a leader has replaced the entries before raft was stopped.
func TestG8LogWithoutConflictStays(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, _, last := newFollower(t)
		must(t, s.deleteConflictingLog())
		if end := s.stores.Log.Stored(); end != last {
			t.Errorf("the log ends at %d, want %d", end, last)
		}
	})
}

// TestG8SnapshotAfterHalfDoneTruncation: the snapshot ends at the entry that raft has deleted and
// still counts on. Raft then compares the next message with the term of the deleted entry.
func TestG8SnapshotAfterHalfDoneTruncation(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		s.mustAppend(term, last, noop(term, last+1))
		must(t, s.stores.Log.DeleteRange(last+1, last+1))
		s.mustInstall(term+1, last+1)
		s.Repair()
		time.Sleep(3 * s.cfg.DiskStallTimeout) // virtual time
		s.Repair()
		s.mustAppend(term+1, last+1, noop(term+1, last+2))
	})
}

// TestG8ReplacementWaitsForTheDisk: raft cannot stop while it waits until the disk takes a term.
// That is no reason to stop the node, which would fail this test.
func TestG8ReplacementWaitsForTheDisk(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		s.stores.Votes.StableStore = votesThatFail{s.stores.Votes.StableStore, time.Now().Add(5 * closeTimeout / 2)}
		s.handle.Instance().Deliver(t.Context(), &raft.AppendEntriesRequest{RPCHeader: Header("n0"), Term: term + 1})
		synctest.Wait()
		s.replaceRaft("the test wants it", nil)
		s.cfg.Disk.Probe(0)
		if !s.accepts(term+1, term, noop(term+1, last+1)) {
			t.Error("the new instance refuses an entry")
		}
	})
}

// votesThatFail refuses all writes until some time.
type votesThatFail struct {
	raft.StableStore
	until time.Time
}

func (v votesThatFail) Set(key, value []byte) error {
	if time.Now().Before(v.until) {
		return syscall.EIO
	}
	return v.StableStore.Set(key, value)
}

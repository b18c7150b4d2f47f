package raftguard

import (
	"testing"
	"time"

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

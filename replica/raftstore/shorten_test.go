package raftstore

import (
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
)

// notedDeletions notes what is deleted from a log with the entries 1 to 10,000.
type notedDeletions struct {
	raft.LogStore
	log        *Log
	failAt     int    // number of the deletion that fails, from 1; 0: none does
	count      int    // of deletions
	largest    uint64 // entries of the largest deletion
	shortening int    // deletions during which the log reported IsShortening
}

func newNotedDeletions(t *testing.T) *notedDeletions {
	s := &notedDeletions{LogStore: raft.NewInmemStore()}
	s.log = newTestLog(t, s, 1<<20)
	for index := range uint64(10_000) {
		must(t, s.log.StoreLog(&raft.Log{Index: index + 1, Term: 1}))
	}
	return s
}

func (s *notedDeletions) DeleteRange(low, high uint64) error {
	if s.count++; s.count == s.failAt {
		return syscall.EIO
	}
	if s.log.IsShortening() {
		s.shortening++
	}
	first, _ := s.FirstIndex()
	s.largest = max(s.largest, high-max(low, first)+1)
	return s.LogStore.DeleteRange(low, high)
}

func TestOldEntriesAreDeletedInPieces(t *testing.T) {
	type result struct {
		first, last, largest uint64
		count, shortening    int
	}
	for name, test := range map[string]struct {
		low, high uint64
		failAt    int
		want      result
	}{
		"the beginning":     {1, 900, 0, result{900, 10_000, 64, 15, 14}},
		"exactly one piece": {1, 65, 0, result{65, 10_000, 64, 1, 0}},
		"very many entries": {1, 9000, 0, result{9000, 10_000, 141, mostPieces, mostPieces - 1}},
		"a piece fails":     {1, 900, 3, result{129, 10_000, 64, 3, 2}},
		"the end":           {101, 10_000, 0, result{1, 100, 9900, 1, 0}},
		"all":               {1, 10_000, 0, result{0, 0, 10_000, 1, 0}},
	} {
		s := newNotedDeletions(t)
		s.failAt = test.failAt
		if err := s.log.DeleteRange(test.low, test.high); (err != nil) != (test.failAt > 0) {
			t.Errorf("%s: %v", name, err)
		}
		first, _ := s.log.FirstIndex()
		last, _ := s.log.LastIndex()
		got := result{first, last, s.largest, s.count, s.shortening}
		if got != test.want || s.log.IsShortening() {
			t.Errorf("%s: %+v, want %+v; still shortening: %t", name, got, test.want, s.log.IsShortening())
		}
	}
}

func TestEntriesBeforeAGapAreDeletedInPieces(t *testing.T) {
	s := newNotedDeletions(t)
	afterGap := &raft.Log{Index: 20_001, Term: 2}
	if err := s.log.StoreLog(afterGap); err != errGap || s.count > 0 {
		t.Fatalf("without a snapshot: %v, after %d deletions", err, s.count)
	}
	s.log.snapshotted = func(index uint64) bool { return index <= 20_000 }
	must(t, s.log.StoreLog(afterGap))
	if first, _ := s.log.FirstIndex(); first != afterGap.Index || s.largest > 200 {
		t.Errorf("the log begins at %d, and %d entries were deleted at once", first, s.largest)
	}
}

func TestPiecesOfADeletionAreOnDisk(t *testing.T) {
	withEachLogStore(t, func(t *testing.T, logStore string) {
		f := newUsedDirectoryWith(t, logStore)
		s := f.mustOpen()
		const snapshot = 3*leastPieceEntries + 50
		var entries []*raft.Log
		for index := s.Log.Stored() + 1; index <= snapshot+10; index++ {
			entries = append(entries, &raft.Log{Index: index, Term: 2})
		}
		must(t, s.Log.StoreLogs(entries))
		sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, snapshot, 2, raft.Configuration{}, 1, &raft.InmemTransport{})
		must(t, err)
		must(t, sink.Close())
		must(t, s.Log.DeleteRange(1, snapshot))
		must(t, s.Close(t.Context()))

		log := f.mustOpen().Log
		for index := uint64(1); index <= snapshot+10; index++ {
			if err := log.GetLog(index, new(raft.Log)); (err == nil) != (index >= snapshot) {
				t.Errorf("entry %d: %v", index, err)
			}
		}
	})
}

package raftstore

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

func entriesOf(term, from, n uint64) (logs []*raft.Log) {
	for i := range n {
		logs = append(logs, &raft.Log{Index: from + i, Term: term})
	}
	return logs
}

// TestCompactionDuringTruncation: raft deletes the beginning of the log while its main loop
// replaces the end.
func TestCompactionDuringTruncation(t *testing.T) {
	for range 100 {
		s := newEmptyDirectory(t).mustOpen().Log
		s.snapshotted = func(index uint64) bool { return index <= 60 }
		must(t, s.StoreLogs(entriesOf(1, 1, 100)))
		var both sync.WaitGroup
		both.Go(func() { must(t, s.DeleteRange(1, 60)) })
		both.Go(func() {
			must(t, s.DeleteRange(61, 100))
			must(t, s.StoreLogs(entriesOf(2, 61, 3)))
		})
		both.Wait()
		var l raft.Log
		if last, err := s.LastIndex(); last != 63 || err != nil || s.GetLog(61, &l) != nil || l.Term != 2 {
			t.Fatalf("ends at %d, %v; entry 61 has term %d", last, err, l.Term)
		}
	}
}

// bbolt sees the meta page of a failed commit in the page cache. Then the kernel drops that page.
func TestLogGoesOnAfterTheKernelDropsAFailedCommit(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(memdir.New(t), logFile)
	f, err := openRaftFile(path)
	check(err)
	store := func(index uint64) error { return f.StoreLog(&raft.Log{Index: index, Data: make([]byte, 3000)}) }
	check(store(1))
	before, err := os.ReadFile(path)
	check(err)
	check(store(2))
	if f.Set(nil, nil) == nil { // stands for the error of that commit
		t.Fatal("an empty key was stored")
	}
	raw, err := os.OpenFile(path, os.O_WRONLY, 0)
	check(err)
	_, err = raw.Write(before[:2*os.Getpagesize()])
	check(err)
	check(raw.Close())

	check(store(2))
	check(store(3))
	for index := range uint64(3) {
		check(f.GetLog(index+1, new(raft.Log)))
	}
	check(f.Close())
	if store(4) == nil || store(5) == nil {
		t.Error("a closed file was opened again")
	}
	check(checkLogFile(path, true))
}

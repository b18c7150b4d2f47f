package raftstore

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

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
	check(f.Close(t.Context()))
	if store(4) == nil || store(5) == nil {
		t.Error("a closed file was opened again")
	}
	check(checkLogFile(path, true))
}

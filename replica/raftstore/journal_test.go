package raftstore

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// newCrashedDirectory has entries 1 to 32. The last two are only in the journal.
func newCrashedDirectory(t *testing.T) *testDirectory {
	f, node := newUsedDirectory(t), memdir.New(t)
	s := f.mustOpen()
	must(t, s.Log.StoreLog(&raft.Log{Index: 31, Term: 2, Data: []byte("newer")}))
	must(t, s.Log.StoreLog(&raft.Log{Index: 32, Term: 2}))
	must(t, os.CopyFS(node, os.DirFS(f.file(".."))))
	return &testDirectory{t: t, path: filepath.Join(node, "n0"), identity: f.identity}
}

func TestWrongJournalIsRefused(t *testing.T) {
	for want, change := range map[string]func(path string) error{
		"is gone":         os.Remove,
		"it is truncated": func(path string) error { return os.Truncate(path, 20_000) },
		"does not belong": func(path string) error { return os.Rename(newUsedDirectory(t).file("../journal"), path) },
		"fails its checksum": func(path string) error {
			content, _ := os.ReadFile(path)
			return os.WriteFile(path, bytes.ReplaceAll(content, []byte("newer"), []byte("never")), 0)
		},
	} {
		f := newCrashedDirectory(t)
		must(t, change(f.file("../journal")))
		f.mustRefuse("journal", want, DamageAdvice)
	}
}

func TestJournalComesRoundWhileAReplicaIsClosed(t *testing.T) {
	for _, isRemoved := range []bool{false, true} {
		closed, want := newCrashedDirectory(t), uint64(32)
		// Neither a copy nor another file counts as a replica.
		must(t, os.Symlink("journal", closed.file("../link")))
		if isRemoved { // a new replica in its place must not get its entries
			must(t, os.RemoveAll(closed.path))
			want = 0
		} else {
			must(t, os.CopyFS(closed.file("../copy"), os.DirFS(closed.path)))
		}
		other := &testDirectory{t: t, path: closed.file("../n1")}
		s := other.mustOpen()
		for index := range uint64(100) {
			must(t, s.Log.StoreLog(&raft.Log{Index: index + 1}))
		}
		must(t, s.Close(t.Context()))
		other.closeJournal()
		if last := closed.mustOpen().Log.Stored(); last != want {
			t.Errorf("removed: %t: the log ends at %d, want %d", isRemoved, last, want)
		}
	}
}

func TestCleanStopLeavesAllEntriesInRaftBoltDB(t *testing.T) {
	f := newCrashedDirectory(t)
	must(t, f.mustOpen().Close(t.Context()))
	file, err := openBoltToRead(f.file(logFile))
	must(t, err)
	defer file.Close()
	for index := range uint64(32) {
		must(t, file.GetLog(index+1, new(raft.Log)))
	}
}

func TestEntriesWaitForADirectoryThatIsPutBack(t *testing.T) {
	for name, substitute := range map[string]string{"empty": memdir.New(t), "of another node": newUsedDirectory(t).path} {
		f, original := newCrashedDirectory(t), filepath.Join(memdir.New(t), "n0")
		must(t, os.Rename(f.path, original))
		must(t, os.CopyFS(f.path, os.DirFS(substitute)))
		other := &testDirectory{t: t, path: f.file("../n1")}
		must(t, other.mustOpen().Close(t.Context()))
		_ = other.journal.Close(t.Context()) // it cannot move all entries
		must(t, os.RemoveAll(f.path))
		must(t, os.Rename(original, f.path))
		if last := f.mustOpen().Log.Stored(); last != 32 {
			t.Errorf("%s: the log ends at %d, want 32", name, last)
		}
	}
}

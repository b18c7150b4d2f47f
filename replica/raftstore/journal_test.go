package raftstore

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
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
	for name, substitute := range map[string]string{
		"empty":           memdir.New(t),
		"of another node": newUsedDirectory(t).path,
	} {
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

func TestOlderJournalIsRefusedAfterACleanStop(t *testing.T) {
	f := newCrashedDirectory(t)
	older, err := os.ReadFile(f.file("../journal"))
	must(t, err)
	s := f.mustOpen()
	must(t, s.Log.StoreLog(&raft.Log{Index: 33, Term: 2}))
	must(t, s.Close(t.Context()))
	f.closeJournal()
	must(t, os.WriteFile(f.file("../journal"), older, 0))
	f.mustRefuse("journal", "is an older copy", DamageAdvice)
}

func TestStoppedReplicaNeedsTheJournalOnlyAfterACrash(t *testing.T) {
	f, crashed := newCrashedDirectory(t), memdir.New(t)
	must(t, f.mustOpen().Close(t.Context()))
	f.closeJournal()
	s := f.mustOpen()
	must(t, s.Log.StoreLog(&raft.Log{Index: 33, Term: 2}))
	must(t, os.CopyFS(crashed, os.DirFS(f.file(".."))))
	must(t, s.Close(t.Context()))
	f.closeJournal()
	read := func(node string) (last uint64, err error) {
		must(t, os.Remove(filepath.Join(node, journalFile)))
		stopped, err := CheckStopped(filepath.Join(node, "n0"), NewJournal(node, 0, nil, nil), nil)
		if err == nil {
			err = stopped.Entries(func(entry *raft.Log) bool {
				last = entry.Index
				return true
			})
		}
		return last, err
	}
	if last, err := read(f.file("..")); last != 33 || err != nil {
		t.Errorf("after a clean stop the log ends at %d, want 33: %v", last, err)
	}
	if last, err := read(crashed); err == nil {
		t.Errorf("after a crash the log ends at %d without an error", last)
	}
}

func TestCloseReportsADamagedJournal(t *testing.T) {
	f := newCrashedDirectory(t)
	s := f.mustOpen()
	content, err := os.ReadFile(f.file("../journal"))
	must(t, err)
	must(t, os.WriteFile(f.file("../journal"), bytes.ReplaceAll(content, []byte("newer"), []byte("never")), 0))
	if err := s.Close(t.Context()); err == nil || !strings.Contains(err.Error(), "journal") {
		t.Errorf("got %v, want an error that names the journal", err)
	}
}

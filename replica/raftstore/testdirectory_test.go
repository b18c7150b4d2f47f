package raftstore

import (
	"context"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newTestDisk(directory string) *Disk {
	return NewDisk(directory, 64<<10, time.Hour)
}

// testDirectory is the data directory of a node that does not run.
type testDirectory struct {
	t        *testing.T
	path     string
	identity Identity // the node's flags
	journal  *Journal // of the last open
}

func newEmptyDirectory(t *testing.T) *testDirectory {
	return &testDirectory{
		t:        t,
		path:     filepath.Join(memdir.New(t), "n0"),
		identity: Identity{Cluster: "test", Node: "n0", ShardCount: 1, SlotFunction: "last-byte"},
	}
}

// newUsedDirectory has the log entries 1 to 30 of term 2, and this node's vote for itself in term
// 2.
func newUsedDirectory(t *testing.T) *testDirectory {
	f := newEmptyDirectory(t)
	directory, err := OpenDirectory(f.path, f.identity)
	must(t, err)
	s, err := f.openStore(directory)
	must(t, err)
	must(t, directory.SetFormed())
	must(t, s.Votes.SetUint64(keyTerm, 2))
	must(t, s.Votes.SetUint64(keyVoteTerm, 2))
	must(t, s.Votes.Set(keyVoteCandidate, []byte("n0")))
	for i := range uint64(30) {
		must(t, s.Log.StoreLog(&raft.Log{Index: i + 1, Term: 2, Data: []byte(strings.Repeat("value ", 200))}))
	}
	must(t, s.Close(t.Context()))
	f.closeJournal()
	return f
}

func (f *testDirectory) file(name string) string { return filepath.Join(f.path, name) }

func (f *testDirectory) open() (*Store, error) {
	directory, err := OpenDirectory(f.path, f.identity)
	if err != nil {
		return nil, err
	}
	return f.openStore(directory)
}

func (f *testDirectory) openStore(directory *Directory) (*Store, error) {
	f.closeJournal()
	disk := newTestDisk(f.path)
	f.journal = NewJournal(f.file(".."), 64<<10, disk, func() []string {
		paths, _ := filepath.Glob(f.file("../n?"))
		return paths
	})
	return Open(directory, Options{
		Disk:           disk,
		Journal:        f.journal,
		CacheBytes:     fixedBytes(1 << 20),
		SizeStep:       1 << 10,
		SnapshotRetain: 2,
		Logger:         hclog.NewNullLogger(),
	})
}

func (f *testDirectory) closeJournal() {
	if f.journal != nil {
		must(f.t, f.journal.Close(context.Background()))
	}
}

// mustOpen opens the directory, and closes it when the test ends, if the test has not.
func (f *testDirectory) mustOpen() *Store {
	f.t.Helper()
	s, err := f.open()
	must(f.t, err)
	f.t.Cleanup(func() { _ = s.Close(context.Background()) })
	return s
}

// mustRefuse wants an error that says all of parts, and a directory with the same content as
// before.
func (f *testDirectory) mustRefuse(parts ...string) {
	f.t.Helper()
	f.closeJournal()
	before := f.content()
	s, err := f.open()
	if err == nil {
		f.t.Errorf("opened, want an error with %q", parts)
		must(f.t, s.Close(f.t.Context()))
		return
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			f.t.Errorf("%q does not say %q", err, part)
		}
	}
	if f.closeJournal(); !maps.Equal(f.content(), before) {
		f.t.Error("the refused directory was changed")
	}
}

// content is what is in each file of the node.
func (f *testDirectory) content() map[string]string {
	f.t.Helper()
	files := map[string]string{}
	must(f.t, filepath.WalkDir(f.file(".."), func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	}))
	return files
}

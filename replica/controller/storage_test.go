package controller

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/wire"
)

// TestOnlyFirstReplicasHaveKnownDisks: a replica that was made later is on another disk than the
// one with which its node helped to create the cluster.
func TestOnlyFirstReplicasHaveKnownDisks(t *testing.T) {
	cfg := Config{Node: "n1", ID: "n1~2", Disks: map[string]string{"n1": "new", "n2": "lost", "n3": "first"}, Members: []wire.Member{{ID: "n1~2"}, {ID: "n2~7"}, {ID: "n3"}}}
	if id := cfg.folderIdentity(); id.Disk != "new" || !maps.Equal(id.Peers, map[string]string{"n3": "first"}) {
		t.Errorf("disk %s, known disks %v", id.Disk, id.Peers)
	}
}

// folder reads the data folder of node i, which may run.
func (s *testShard) folder(i int) *raftstore.Folder {
	s.t.Helper()
	cfg := s.config(i)
	folder, err := raftstore.OpenFolder(cfg.DataDir, cfg.folderIdentity())
	if err != nil {
		s.t.Fatal(err)
	}
	return folder
}

// openStopped opens the stores of node i, which does not run. The caller closes them.
func (s *testShard) openStopped(i int) *raftstore.Store {
	s.t.Helper()
	disk := raftstore.NewDisk(s.folders[i], 0, time.Hour)
	store, err := raftstore.Open(s.folder(i), raftstore.Options{Disk: disk, SnapshotRetain: 1, Logger: hclog.NewNullLogger()})
	if err != nil {
		s.t.Fatal(err)
	}
	return store
}

// mustRefuse opens stopped node i and wants an error that says all of parts, and a folder with the
// same content as before.
func (s *testShard) mustRefuse(i int, parts ...string) {
	s.t.Helper()
	before := s.content(i)
	port := servePeers(s.config(i), s.listen("127.0.0.1:0"))
	defer port.Close()
	c, err := Open(s.config(i), port)
	if err == nil {
		s.opened(i, c, port)
		s.t.Fatalf("opened, want an error with %q", parts)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			s.t.Errorf("%q does not say %q", err, part)
		}
	}
	if !maps.Equal(s.content(i), before) {
		s.t.Error("the refused folder was changed")
	}
}

// content is what is in each file of node i.
func (s *testShard) content(i int) map[string]string {
	s.t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(s.folders[i], func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return files
}

// TestNodeRefusesDamagedFolder: a node does not start on a damaged log, leaves the folder as it is,
// and starts once the log is whole again.
func TestNodeRefusesDamagedFolder(t *testing.T) { memnet.Test(t, testNodeRefusesDamagedFolder) }

func testNodeRefusesDamagedFolder(t *testing.T) {
	s := newTestShard(t, 1, nil)
	s.leader()
	s.mustPut("k", "v")
	s.stop(0)
	path := filepath.Join(s.folders[0], "raft.db")
	whole, err := os.ReadFile(path)
	must(t, err)
	must(t, os.WriteFile(path, whole[:len(whole)/2], 0o600))
	s.mustRefuse(0, "truncated", raftstore.DamageAdvice)
	must(t, os.WriteFile(path, whole, 0o600))
	s.start(0)
	s.leader()
	if got := s.mustPut("k", "w"); got.Result.Revision != 2 {
		t.Errorf("the next write of the key has revision %d, want 2", got.Result.Revision)
	}
}

// TestCrashDuringBootstrapIsRepaired: after a crash between the first term and the first entry, the
// node still writes the initial members.
func TestCrashDuringBootstrapIsRepaired(t *testing.T) {
	memnet.Test(t, testCrashDuringBootstrapIsRepaired)
}

func testCrashDuringBootstrapIsRepaired(t *testing.T) {
	s := newUnstartedShard(t, 1)
	folder := s.folder(0)
	stored := s.openStopped(0)
	must(t, stored.Votes.SetUint64(keyTerm, 1))
	must(t, stored.Close(t.Context()))
	must(t, folder.SetFormed())
	s.start(0)
	s.leader()
	s.mustPut("k", "v")
}

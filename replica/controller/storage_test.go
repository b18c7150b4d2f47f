package controller

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"weak"

	"github.com/hashicorp/go-hclog"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// TestOnlyFirstReplicasHaveKnownDisks: a replica that was made later is on another disk than the
// one with which its node helped to create the cluster.
func TestOnlyFirstReplicasHaveKnownDisks(t *testing.T) {
	cfg := Config{
		Node:    "n1",
		ID:      "n1~2",
		Disks:   map[string]string{"n1": "new", "n2": "lost", "n3": "first"},
		Members: []wire.Member{{ID: "n1~2"}, {ID: "n2~7"}, {ID: "n3"}},
	}
	if id := cfg.directoryIdentity(); id.Disk != "new" || !maps.Equal(id.Peers, map[string]string{"n3": "first"}) {
		t.Errorf("disk %s, known disks %v", id.Disk, id.Peers)
	}
}

// directory reads the data directory of node i, which may run.
func (s *testShard) directory(i int) *raftstore.Directory {
	s.t.Helper()
	cfg := s.config(i)
	directory, err := raftstore.OpenDirectory(cfg.DataDir, cfg.directoryIdentity())
	must(s.t, err)
	return directory
}

// openStopped opens the stores of node i, which does not run. The caller closes them.
func (s *testShard) openStopped(i int) *raftstore.Store {
	s.t.Helper()
	cfg := s.config(i)
	store, err := raftstore.Open(s.directory(i), raftstore.Options{
		Disk:           cfg.Disk,
		Journal:        cfg.Journal,
		SnapshotRetain: 1,
		Logger:         hclog.NewNullLogger(),
	})
	must(s.t, err)
	return store
}

// mustRefuse opens stopped node i and wants an error that says all of parts, and a directory with
// the same content as before.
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
		s.t.Error("the refused directory was changed")
	}
}

// content is what is in each file of node i.
func (s *testShard) content(i int) map[string]string {
	s.t.Helper()
	files := map[string]string{}
	err := filepath.WalkDir(s.directories[i], func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		files[path] = string(content)
		return err
	})
	must(s.t, err)
	return files
}

// TestNodeRefusesDamagedDirectory: a node does not start on a damaged log, leaves the directory as
// it is, and starts once the log is whole again.
func TestNodeRefusesDamagedDirectory(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, nil)
		s.leader()
		s.mustPut("k", "v")
		s.stop(0)
		path := filepath.Join(s.directories[0], "raft.db")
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
	})
}

// TestCrashDuringBootstrapIsRepaired: after a crash between the first term and the first entry, the
// node still writes the initial members.
func TestCrashDuringBootstrapIsRepaired(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newUnstartedShard(t, 1)
		directory := s.directory(0)
		stored := s.openStopped(0)
		must(t, stored.Votes.SetUint64(keyTerm, 1))
		must(t, stored.Close(t.Context()))
		must(t, directory.SetFormed())
		s.start(0)
		s.leader()
		s.mustPut("k", "v")
	})
}

// othersMay lists what in the directory, and whether the directory itself, gives any permission to
// the group or to other users.
func othersMay(t *testing.T, directory string) (open []string) {
	t.Helper()
	must(t, filepath.WalkDir(directory, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Type()&fs.ModeSymlink != 0 {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.Mode()&0o077 != 0 {
			open = append(open, info.Mode().String()+" "+path)
		}
		return err
	}))
	return open
}

// openToOthers gives everybody access to the directory and all in it, as a careless copy of
// the directory would.
func openToOthers(t *testing.T, directory string) {
	t.Helper()
	must(t, filepath.WalkDir(directory, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.Chmod(path, 0o777)
		}
		return os.Chmod(path, 0o666)
	}))
}

// TestDirectoryIsPrivate: whatever the modes were before, and whatever is written later, only the
// owner has access.
func TestDirectoryIsPrivate(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newUnstartedShard(t, 1)
		directory := s.directories[0]
		must(t, os.MkdirAll(directory, 0o755))
		must(t, os.Chmod(directory, 0o755))
		snapshot := func() {
			c := s.nodes[s.leader()]
			s.mustPut("k", "secret")
			if _, err := c.Snapshot(context.Background()); err != nil {
				t.Fatal(err)
			}
			if open := othersMay(t, directory); len(open) > 0 {
				t.Errorf("others may use %q", open)
			}
		}
		s.start(0)
		snapshot()
		s.stop(0)
		openToOthers(t, directory)
		s.start(0)
		snapshot()
	})
}

// splitSnapshotOf is what a shard with these voters hands to a new shard 1.
func splitSnapshotOf(t *testing.T, voters ...string) *store.SplitSnapshot {
	t.Helper()
	m := store.New()
	m.Configure(1, 1, voters, nil)
	for i, c := range []store.Command{
		{
			Kind: store.CommandInit,
			Identity: &store.Identity{
				Cluster:          "test",
				ShardCount:       1,
				SlotFunction:     store.LastByte,
				IdempotencyBytes: 1 << 20,
			},
		},
		put("a", "1"),
		{Kind: store.CommandSplit, Split: &store.Split{NewShard: 1, Buckets: store.WholeSlots('a'), Epoch: 2}},
	} {
		_, err := m.Apply(uint64(2+i), 1, store.AppendEntry(nil, store.Entry{Commands: []store.Command{c}}))
		if err != nil {
			t.Fatal(err)
		}
	}
	return m.View().SplitSnapshots()[0]
}

// A shard that was split off works while one of its nodes is down, also if nobody has met that
// node's replica yet.
func TestNewShardWorksWithoutAllItsNodes(t *testing.T) {
	part := splitSnapshotOf(t, "n0", "n1~a", "n2~b")
	s := &testShard{t: t, nodes: make([]*Controller, 3), change: func(i int, cfg *Config) {
		cfg.Shard = 1
		cfg.Node = kv.NodeOf(part.Members[i])
		cfg.ID = part.Members[i]
		cfg.SplitSnapshot = part
		cfg.Disks = map[string]string{"n0": "d0", "n1": "d1", "n2": "d2"}
	}}
	for i, id := range part.Members {
		l := s.listen("127.0.0.1:0")
		s.members = append(s.members, wire.Member{ID: id, PeerAddress: l.Addr().String()})
		s.directories = append(s.directories, filepath.Join(memdir.New(t), kv.NodeOf(id)))
		must(t, l.Close())
		t.Cleanup(func() { s.stop(i) })
	}
	s.start(0)
	s.start(1)
	leader := s.nodes[s.leader()]
	if row, found := leader.View().Get([]byte("a")); !found || string(row.Value) != "1" {
		t.Errorf("the row of the old shard: %q, %t", row.Value, found)
	}
}

func TestFirstStateIsFreedAfterTheFirstSnapshot(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 1, func(_ int, cfg *Config) {
			cfg.Shard, cfg.SplitSnapshot, cfg.Tuning.WatchHistoryBytes = 1, splitSnapshotOf(t, "n0"), 1
		})
		c := s.nodes[s.leader()]
		first := func() weak.Pointer[byte] {
			row, _ := c.View().Get([]byte("a"))
			return weak.Make(&row.Value[0])
		}()
		for i := range 300 { // more than the history of changes keeps
			s.mustPut("a", fmt.Sprint(i))
		}
		_, err := c.Snapshot(t.Context())
		must(t, err)
		if runtime.GC(); first.Value() != nil {
			t.Error("a row that was overwritten is still in memory")
		}
	})
}

package controller

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// TestMissingEntriesBehindSnapshotAreAnError: raft panics if entries are missing between its
// snapshot and its log. Our checks find that before, unless the disk returns something else the
// second time. Then it must be an error that says what to do.
func TestMissingEntriesBehindSnapshotAreAnError(t *testing.T) {
	memnet.Test(t, testMissingEntriesBehindSnapshotAreAnError)
}

func testMissingEntriesBehindSnapshotAreAnError(t *testing.T) {
	stores := newUnstartedShard(t, 1).openStopped(0)
	defer stores.Close(t.Context())
	for _, index := range []uint64{5, 6} {
		must(t, stores.Log.StoreLog(&raft.Log{Index: index, Term: 1, Type: raft.LogNoop}))
	}
	address, transport := raft.NewInmemTransport("")
	config := raft.DefaultConfig()
	config.LocalID, config.Logger = raft.ServerID(address), hclog.NewNullLogger()
	r, err := newRaft(config, emptyFSM{}, stores.Log, stores.Votes, stores.Snapshots, transport)
	if r != nil || err == nil || !strings.Contains(err.Error(), "log not found") || !strings.Contains(err.Error(), raftstore.DamageAdvice) {
		t.Fatalf("%v, %v", r, err)
	}
}

func TestDamagedSnapshotIsNeitherSentNorRestored(t *testing.T) {
	memnet.Test(t, testDamagedSnapshotIsNeitherSentNorRestored)
}

func testDamagedSnapshotIsNeitherSentNorRestored(t *testing.T) {
	s := newTestShard(t, 1, nil)
	s.mustPut("k", "the value")
	c := s.nodes[s.leader()]
	_, err := c.Snapshot(t.Context())
	must(t, err)
	list, err := c.stores.Snapshots.List()
	must(t, err)
	path := filepath.Join(s.folders[0], "snapshots", list[0].ID, "state.bin")
	content, err := os.ReadFile(path)
	must(t, err)
	must(t, os.WriteFile(path, bytes.Replace(content, []byte("the value"), []byte("the valud"), 1), 0o600))

	if _, _, err := (groupSnapshots{c.stores.Snapshots, c.group.Load()}).Open(list[0].ID); err == nil {
		t.Error("a running raft can open it")
	}
	_, state, err := groupSnapshots{c.stores.Snapshots, new(group)}.Open(list[0].ID)
	must(t, err)
	if err := c.fsm.Restore(state); !errors.Is(err, store.ErrSnapshot) {
		t.Errorf("restored by a starting raft: %v", err)
	}
}

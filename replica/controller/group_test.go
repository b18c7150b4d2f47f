package controller

import (
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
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
	r, err := newRaft(config, emptyFSM{}, stores.Log, stores, transport)
	if r != nil || err == nil || !strings.Contains(err.Error(), "log not found") || !strings.Contains(err.Error(), raftstore.DamageAdvice) {
		t.Fatalf("%v, %v", r, err)
	}
}

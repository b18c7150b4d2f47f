package controller

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestUnfinishedSnapshotIsGivenUp: Raft reads a snapshot in its main loop, so a sender that falls
// silent would stop the replica.
func TestUnfinishedSnapshotIsGivenUp(t *testing.T) {
	memnet.Test(t, testUnfinishedSnapshotIsGivenUp)
}

func testUnfinishedSnapshotIsGivenUp(t *testing.T) {
	s := newTestShard(t, 3, func(_ int, cfg *Config) {
		neverElects(cfg)
		cfg.Tuning.RPCTimeout = 500 * time.Millisecond
	})
	eventually(t, "raft to run", func() bool { return s.nodes[0].raft() != nil })
	r := s.nodes[0].raft()
	request := &raft.InstallSnapshotRequest{
		RPCHeader: s.header(1), SnapshotVersion: raft.SnapshotVersionMax, Term: 5, LastLogIndex: 100, LastLogTerm: 5,
		Configuration: raft.EncodeConfiguration(r.GetConfiguration().Configuration()), ConfigurationIndex: 1,
		Size: 1 << 30, // the sender's own timeout grows with it
	}
	go s.fakePeer(1).InstallSnapshot("n0", "n0", request, new(raft.InstallSnapshotResponse), strings.NewReader(""))
	eventually(t, "the snapshot to begin", func() bool { return r.CurrentTerm() == 5 })
	nextLeader := s.fakePeer(2)
	eventually(t, "the replica to answer the next leader", func() bool {
		return nextLeader.AppendEntries("n0", "n0", s.heartbeat(2, 6), new(raft.AppendEntriesResponse)) == nil
	})
}

func TestCloseDoesNotWaitForASilentFollower(t *testing.T) {
	memnet.Test(t, testCloseDoesNotWaitForASilentFollower)
}

func testCloseDoesNotWaitForASilentFollower(t *testing.T) {
	s := newLinkedShard(t, 3, func(_ int, cfg *Config) {
		neverElects(cfg)
		// without the pipeline, Raft waits for each reply
		cfg.Tuning.RPCTimeout, cfg.Tuning.MaxRPCsInFlight = time.Hour, 1
	})
	s.electFirst(0)
	s.mustPut("x", "1")
	s.allSee("x", "1")
	s.links[0][2].hold(forward)
	s.mustPut("x", "2")
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := s.nodes[0].Close(ctx); err != nil || ctx.Err() != nil {
		t.Errorf("close: %v, %v", err, ctx.Err())
	}
}

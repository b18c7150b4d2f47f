package controller

import (
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
)

// TestG7NoPreVoteIfVoteCannotBeStored: a node refuses pre-votes while its disk is stalled or fails.
// On a full disk the reserve has space for the vote, so it grants them.
func TestG7NoPreVoteIfVoteCannotBeStored(t *testing.T) {
	memnet.Test(t, testG7NoPreVoteIfVoteCannotBeStored)
}

func testG7NoPreVoteIfVoteCannotBeStored(t *testing.T) {
	s := newTestShard(t, 3, func(_ int, cfg *Config) {
		neverElects(cfg) // so that nobody leads
		cfg.Tuning.DiskProbeInterval = time.Hour
	})
	eventually(t, "raft to run everywhere", func() bool { return s.nodes[0].raft() != nil && s.nodes[1].raft() != nil && s.nodes[2].raft() != nil })
	disk, candidate := s.nodes[0].disk, s.fakePeer(1)
	granted := func() bool {
		var answer raft.RequestPreVoteResponse
		err := candidate.RequestPreVote(raft.ServerID(s.members[0].ID), raft.ServerAddress(s.members[0].ID),
			&raft.RequestPreVoteRequest{RPCHeader: s.header(1), Term: 2, LastLogIndex: 1000, LastLogTerm: 1}, &answer)
		return err == nil && answer.Granted
	}
	if !granted() {
		t.Fatal("a node that is well grants no pre-vote")
	}
	release, written := make(chan struct{}), make(chan error)
	// ends with release
	go func() { written <- disk.Watch(func() error { <-release; return nil }) }()
	eventually(t, "the disk to count as stalled", func() bool { return disk.State() == raftstore.DiskStalled })
	if granted() {
		t.Error("on a stalled disk a pre-vote was granted")
	}
	close(release)
	<-written
	for _, c := range []struct {
		failure error
		want    bool
	}{{syscall.ENOSPC, true}, {syscall.EIO, false}} {
		_ = disk.Watch(func() error { return c.failure })
		if granted() != c.want {
			t.Errorf("on a disk with %v: granted %v", c.failure, !c.want)
		}
	}
}

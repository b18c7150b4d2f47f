package raftguard

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// These rules of hashicorp/raft matter only after logs have diverged, which is rare in simulations.
// See section 5.3 of the Raft paper.

func TestEntriesAfterAnotherTermAreRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		own := term + 1
		if !s.accepts(own, term, noop(own, last+1)) {
			t.Fatal("an entry that follows the log is refused")
		}
		for _, termBefore := range []uint64{own - 1, own + 1, own} {
			if accepted := s.accepts(own+2, termBefore, noop(own+2, last+2)); accepted != (termBefore == own) {
				t.Errorf("the log ends in term %d; an entry after term %d is accepted: %t", own, termBefore, accepted)
			}
		}
	})
}

// divergedPeers vote for anyone, and refuse all entries. Their logs are as long as the leader's.
type divergedPeers struct{ raft.Transport }

func (divergedPeers) RequestVote(
	_ raft.ServerID, _ raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse,
) error {
	*response = raft.RequestVoteResponse{Term: request.Term, Granted: true}
	return nil
}

func (divergedPeers) AppendEntries(
	_ raft.ServerID, _ raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	*response = raft.AppendEntriesResponse{Term: request.Term, LastLog: 2, Success: len(request.Entries) == 0}
	return nil
}

func TestRefusedEntriesAreNotCommitted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, log := raft.DefaultConfig(), raft.NewInmemStore()
		config.LocalID, config.LogOutput = "n0", io.Discard
		_, transport := raft.NewInmemTransport("n0")
		leader, err := raft.NewRaft(config, new(indexFSM), log, log, raft.NewInmemSnapshotStore(),
			divergedPeers{transport})
		must(t, err)
		defer func() { must(t, leader.Shutdown().Error()) }()
		must(t, leader.BootstrapCluster(members(raft.Voter)).Error())
		<-leader.LeaderCh()
		time.Sleep(time.Second) // virtual time
		if last, committed := leader.LastIndex(), leader.CommitIndex(); last != 2 || committed != 0 {
			t.Errorf("%d of %d entries are committed, want 0 of 2", committed, last)
		}
	})
}

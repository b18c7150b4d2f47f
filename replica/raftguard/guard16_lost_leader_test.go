package raftguard

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG16CandidateVotesAfterASnapshot: a candidate gets a snapshot, which is the last message of
// its leader. It must vote for another replica. Found by seed 5456.
func TestG16CandidateVotesAfterASnapshot(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		time.Sleep(3 * time.Minute) // virtual time, in which it becomes a candidate
		response, err := s.install(term, last+1)
		if err == nil || err.Error() != errCandidate.Error() {
			t.Fatalf("the snapshot was answered with %+v, %v", response, err)
		}
		for _, guarded := range []bool{false, true} {
			preVote := &raft.RequestPreVoteRequest{
				RPCHeader:    Header("n1"),
				Term:         term + 1,
				LastLogTerm:  term,
				LastLogIndex: last,
			}
			if granted := s.vote(t, guarded, preVote); granted != guarded {
				t.Errorf("with the guard %t: pre-vote granted %t", guarded, granted)
			}
			vote := &raft.RequestVoteRequest{
				RPCHeader:    Header("n1"),
				Term:         term + 1,
				LastLogTerm:  term,
				LastLogIndex: last,
			}
			if granted := s.vote(t, guarded, vote); granted != guarded {
				t.Errorf("with the guard %t: vote granted %t", guarded, granted)
			}
		}
	})
}

package raftguard

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG9UnknownCandidateGetsVote: a candidate that was added to the shard while this replica lagged
// gets its vote. Without the guard raft refuses.
func TestG9UnknownCandidateGetsVote(t *testing.T) {
	for name, c := range map[string]struct {
		guarded, granted bool
	}{"raft alone": {false, false}, "with the guard": {true, true}} {
		memnet.Run(t, name, func(t *testing.T) {
			s, _, _ := newFollower(t)
			time.Sleep(3 * time.Minute) // virtual time, in which it forgets its leader
			header := Header("new")
			if !s.vote(t, c.guarded,
				&raft.RequestPreVoteRequest{RPCHeader: header, Term: 9, LastLogTerm: 9, LastLogIndex: 9}) == c.granted {
				t.Errorf("pre-vote: want granted %t", c.granted)
			}
			if !s.vote(t, c.guarded,
				&raft.RequestVoteRequest{RPCHeader: header, Term: 9, LastLogTerm: 9, LastLogIndex: 9}) == c.granted {
				t.Errorf("vote: want granted %t", c.granted)
			}
		})
	}
}

// TestG9PromotedLearnerComparesLogs: a request for a vote arrives while a learner stores its own
// promotion. The entries that it then acknowledges count, so its log must count in the vote.
func TestG9PromotedLearnerComparesLogs(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		s.mustAppend(term, last, membersEntry(term, last+1, raft.Nonvoter))
		var granted bool
		s.whileStoring(term, last+1, []*raft.Log{membersEntry(term, last+2, raft.Voter)}, func() {
			request := &raft.RequestVoteRequest{
				RPCHeader:          Header("n1"),
				Term:               term + 1,
				LastLogTerm:        term,
				LastLogIndex:       last + 1,
				LeadershipTransfer: true,
			}
			var response raft.RequestVoteResponse
			err := s.peer.RequestVote("n2", "n2", request, &response)
			granted = err != nil || response.Granted
		})
		if granted {
			t.Error("a candidate that lacks an acknowledged entry was not refused")
		}
	})
}

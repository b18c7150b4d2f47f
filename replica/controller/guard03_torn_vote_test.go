package controller

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// the keys under which hashicorp/raft stores its term and its vote
var (
	keyTerm          = []byte("CurrentTerm")
	keyVoteTerm      = []byte("LastVoteTerm")
	keyVoteCandidate = []byte("LastVoteCand")
)

// TestG3TornVoteElectsNobody: a node that crashed between the two writes of a vote does not vote
// for a candidate with an old log (hashicorp/raft#661).
func TestG3TornVoteElectsNobody(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		s.leader()
		s.mustPut("k", "acknowledged")
		s.allSee("k", "acknowledged")
		var term uint64
		for i := range s.nodes {
			term = max(term, s.nodes[i].raft().CurrentTerm())
		}
		for i := range s.nodes {
			s.stop(i)
		}
		term += 10
		stored := s.openStopped(0)
		must(t, stored.Votes.SetUint64(keyVoteTerm, term-1))
		must(t, stored.Votes.Set(keyVoteCandidate, []byte("n2")))
		must(t, stored.Votes.SetUint64(keyTerm, term))
		must(t, stored.Votes.SetUint64(keyVoteTerm, term)) // of a vote for n1; crash before it is complete
		must(t, stored.Close(t.Context()))
		s.change = func(_ int, cfg *Config) { neverElects(cfg) }
		s.start(0)
		eventually(t, "raft to run", func() bool { return s.nodes[0].raft() != nil })
		var response raft.RequestVoteResponse
		must(t, s.fakePeer(2).RequestVote("n0", "n0", &raft.RequestVoteRequest{
			RPCHeader:    s.header(2),
			Term:         term,
			LastLogIndex: 1,
			LastLogTerm:  1,
		}, &response))
		if response.Granted {
			t.Fatal("a candidate whose log lacks acknowledged entries got the vote")
		}
		if response.Term != term {
			t.Fatalf("answered in term %d, want %d: the question was not judged at all", response.Term, term)
		}
	})
}

// The guard ignores only a torn vote. A complete one counts, also after a restart.
func TestG3CompleteVoteExcludesOtherCandidates(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		s.leader()
		s.mustPut("k", "v")
		s.allSee("k", "v")
		term := s.nodes[0].raft().CurrentTerm() + 10
		for i := range s.nodes {
			s.stop(i)
		}
		s.change = func(_ int, cfg *Config) { neverElects(cfg) }
		for _, candidate := range []int{1, 2} {
			s.start(0)
			eventually(t, "raft to run", func() bool { return s.nodes[0].raft() != nil })
			request := raft.RequestVoteRequest{
				RPCHeader:    s.header(candidate),
				Term:         term,
				LastLogIndex: 1000,
				LastLogTerm:  term - 1,
			}
			var response raft.RequestVoteResponse
			must(t, s.fakePeer(candidate).RequestVote("n0", "n0", &request, &response))
			if response.Granted != (candidate == 1) {
				t.Errorf("n%d got the vote: %t", candidate, response.Granted)
			}
			s.stop(0)
		}
	})
}

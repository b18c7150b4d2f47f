package controller

import (
	"sync"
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
			s := newTestShard(t, 3, func(_ int, cfg *Config) { neverElects(cfg) })
			eventually(t, "raft to run", func() bool { return s.nodes[0].raft() != nil })
			header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("new"), Addr: []byte("new")}
			if !s.ask(t, c.guarded, &raft.RequestPreVoteRequest{RPCHeader: header, Term: 9, LastLogTerm: 9, LastLogIndex: 9}) == c.granted {
				t.Errorf("pre-vote: want granted %t", c.granted)
			}
			if !s.ask(t, c.guarded, &raft.RequestVoteRequest{RPCHeader: header, Term: 9, LastLogTerm: 9, LastLogIndex: 9}) == c.granted {
				t.Errorf("vote: want granted %t", c.granted)
			}
		})
	}
}

// ask gives a request for a vote to the first replica, and returns whether it was granted.
func (s *testShard) ask(t *testing.T, guarded bool, request any) bool {
	t.Helper()
	transport := s.nodes[0].group.Load().transport
	answer := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: request, RespChan: answer}
	if guarded {
		transport.openVote(rpc)
	}
	transport.inbound <- rpc
	select {
	case r := <-answer:
		switch reply := r.Response.(type) {
		case *raft.RequestVoteResponse:
			return reply.Granted
		case *raft.RequestPreVoteResponse:
			return reply.Granted
		}
		t.Fatalf("answered %+v", r)
	case <-time.After(20 * time.Second):
		t.Fatal("no answer")
	}
	return false
}

// TestG9PromotedLearnerComparesLogs: a request for a vote arrives while a learner stores its own
// promotion. The entries that it then acknowledges count, so its log must count in the vote.
func TestG9PromotedLearnerComparesLogs(t *testing.T) {
	memnet.Test(t, testG9PromotedLearnerComparesLogs)
}

func testG9PromotedLearnerComparesLogs(t *testing.T) {
	s, term, last := newShardWithLoneFollower(t)
	s.mustAppend(term, last, s.membersEntry(term, last+1, raft.Nonvoter))
	var granted bool
	s.whileStoring(term, last+1, []*raft.Log{s.membersEntry(term, last+2, raft.Voter)}, func() {
		request := &raft.RequestVoteRequest{RPCHeader: s.header(1), Term: term + 1, LastLogTerm: term, LastLogIndex: last + 1, LeadershipTransfer: true}
		var response raft.RequestVoteResponse
		err := s.fakePeer(1).RequestVote("n2", "n2", request, &response)
		granted = err != nil || response.Granted
	})
	if granted {
		t.Error("a candidate that lacks an acknowledged entry was not refused")
	}
}

// newShardWithLoneFollower leaves only n2 running. It returns its term and the end of its log.
func newShardWithLoneFollower(t *testing.T) (s *linkedShard, term, last uint64) {
	s = newLinkedShard(t, 3, func(_ int, cfg *Config) {
		neverElects(cfg)
		cfg.Tuning.DiskStallTimeout = time.Minute
	})
	s.electFirst(0)
	s.mustPut("k", "v")
	s.allSee("k", "v")
	s.stop(0)
	s.stop(1)
	return s, s.nodes[2].raft().CurrentTerm(), s.nodes[2].raft().LastIndex()
}

// membersEntry has the voters n0 and n1, and n2 with the given suffrage.
func (s *testShard) membersEntry(term, index uint64, suffrage raft.ServerSuffrage) *raft.Log {
	servers := initialServers(s.members)
	servers[2].Suffrage = suffrage
	return &raft.Log{Index: index, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(raft.Configuration{Servers: servers})}
}

// mustAppend sends entries that follow the index before to n2, in the name of n0.
func (s *testShard) mustAppend(term, before uint64, entries ...*raft.Log) {
	request := s.heartbeat(0, term)
	request.PrevLogEntry, request.PrevLogTerm, request.Entries = before, term, entries
	var response raft.AppendEntriesResponse
	if err := s.fakePeer(0).AppendEntries("n2", "n2", request, &response); err != nil || !response.Success {
		s.t.Errorf("entries after %d: %+v, %v", before, response, err)
	}
}

// whileStoring is mustAppend with a slow disk. It starts send meanwhile, and waits for both.
func (s *linkedShard) whileStoring(term, before uint64, entries []*raft.Log, send func()) {
	var both sync.WaitGroup
	s.logs[2].hold()
	both.Go(func() { s.mustAppend(term, before, entries...) })
	eventually(s.t, "the write to hang", func() bool { return s.logs[2].waiting.Load() > 0 })
	both.Go(send)
	time.Sleep(time.Second) // virtual time, in which the message arrives
	s.logs[2].release()
	both.Wait()
}

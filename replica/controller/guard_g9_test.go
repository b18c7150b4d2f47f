package controller

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/memnet"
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

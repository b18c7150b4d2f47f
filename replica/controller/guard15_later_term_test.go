package controller

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG15NothingOfALaterTermIsStored: a node refuses such entries, and then restarts with the log
// that it had.
func TestG15NothingOfALaterTermIsStored(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newTestShard(t, 3, nil)
		s.leader()
		s.mustPut("k", "v")
		s.allSee("k", "v")
		s.stop(1)
		s.stop(2)
		r := s.nodes[0].raft()
		last, term := r.LastIndex(), r.CurrentTerm()+10
		request := s.heartbeat(2, term)
		request.PrevLogEntry, request.PrevLogTerm = last, 0
		request.Entries = []*raft.Log{{Index: last + 1, Term: term + 1, Type: raft.LogNoop}}
		var response raft.AppendEntriesResponse
		err := s.fakePeer(2).AppendEntries("n0", "n0", request, &response)
		if err == nil || !strings.Contains(err.Error(), "later term") {
			t.Errorf("answered %+v, %v", response, err)
		}
		if got := s.nodes[0].raft().LastIndex(); got != last {
			t.Errorf("the log ends at %d, want %d", got, last)
		}
		s.stop(0)
		s.start(0)
		eventually(t, "raft to run", func() bool { return s.nodes[0].raft() != nil })
	})
}

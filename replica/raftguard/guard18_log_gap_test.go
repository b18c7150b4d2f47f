package raftguard

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG18DeposedLeaderSendsNothing: raft's goroutines of an old term can make a message with
// uncommitted entries of that term and the commit index of the next one. A replica that knows only
// the old term would apply them.
func TestG18DeposedLeaderSendsNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		must(t, s.peer.AppendEntries("n2", "n2", &raft.AppendEntriesRequest{RPCHeader: Header("n1"), Term: term + 1},
			new(raft.AppendEntriesResponse)))

		request := &raft.AppendEntriesRequest{RPCHeader: Header("n2"), Term: term}
		request.PrevLogEntry, request.PrevLogTerm, request.LeaderCommitIndex = last, term, last+1
		request.Entries = []*raft.Log{{Index: last + 1, Term: term, Type: raft.LogNoop}}
		transport := s.handle.Instance().transport
		if err := transport.AppendEntries("n2", "n2", request, new(raft.AppendEntriesResponse)); err != errTermOver {
			t.Errorf("a single message: %v", err)
		}
		snapshot := &raft.InstallSnapshotRequest{
			RPCHeader:    Header("n2"),
			Term:         term,
			LastLogIndex: last + 1,
			LastLogTerm:  term + 1,
		}
		if err := transport.InstallSnapshot("n2", "n2", snapshot, new(raft.InstallSnapshotResponse),
			strings.NewReader("")); err != errTermOver {
			t.Errorf("a snapshot, as in seed 24668: %v", err)
		}
		inner, err := s.peer.AppendEntriesPipeline("n2", "n2")
		must(t, err)
		pipeline := newPipeline(transport, "n2", inner)
		defer pipeline.Close()
		if _, err := pipeline.AppendEntries(request, new(raft.AppendEntriesResponse)); err != errTermOver {
			t.Errorf("in the pipeline: %v", err)
		}
	})
}

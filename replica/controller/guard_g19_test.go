package controller

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG19MessageCommitsOnlyWhatItShows: a follower's log ends with uncommitted entries. A new
// leader has committed others in their place, and its message ends before the first difference.
func TestG19MessageCommitsOnlyWhatItShows(t *testing.T) {
	memnet.Test(t, testG19MessageCommitsOnlyWhatItShows)
}

func testG19MessageCommitsOnlyWhatItShows(t *testing.T) {
	s := newTestShard(t, 3, func(_ int, cfg *Config) { neverElects(cfg) })
	s.electFirst(0)
	s.mustPut("k", "v")
	s.allSee("k", "v")
	term, last := s.nodes[0].raft().CurrentTerm(), s.nodes[0].raft().LastIndex()
	var shared raft.Log
	must(t, s.nodes[0].stores.Log.GetLog(last, &shared))
	for i := range s.nodes {
		s.stop(i)
	}
	s.contradict(2, 3)
	s.start(2)
	eventually(t, "raft to run", func() bool { return s.nodes[2].raft() != nil })

	for _, entries := range [][]*raft.Log{{&shared}, nil} {
		request := s.heartbeat(1, term+1)
		request.PrevLogEntry, request.PrevLogTerm = last-uint64(len(entries)), term
		request.Entries, request.LeaderCommitIndex = entries, last+3
		var response raft.AppendEntriesResponse
		must(t, s.fakePeer(1).AppendEntries("n2", "n2", request, &response))
		if committed := s.nodes[2].raft().CommitIndex(); !response.Success || committed != last {
			t.Errorf("%d entries: %+v; committed up to %d, want %d", len(entries), response, committed, last)
		}
	}
}

package raftguard

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG19MessageCommitsOnlyWhatItShows: a follower's log ends with uncommitted entries. A new
// leader has committed others in their place, and its message ends before the first difference.
func TestG19MessageCommitsOnlyWhatItShows(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		last++
		shared := noop(term, last)
		s.mustAppend(term, last-1, shared, noop(term, last+1), noop(term, last+2), noop(term, last+3))

		for _, entries := range [][]*raft.Log{{shared}, nil} {
			request := &raft.AppendEntriesRequest{RPCHeader: Header("n1"), Term: term + 1}
			request.PrevLogEntry, request.PrevLogTerm = last-uint64(len(entries)), term
			request.Entries, request.LeaderCommitIndex = entries, last+3
			var response raft.AppendEntriesResponse
			must(t, s.peer.AppendEntries("n2", "n2", request, &response))
			if committed := s.handle.Raft().CommitIndex(); !response.Success || committed != last {
				t.Errorf("%d entries: %+v; committed up to %d, want %d", len(entries), response, committed, last)
			}
		}
	})
}

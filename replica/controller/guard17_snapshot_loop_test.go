package controller

import (
	"fmt"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG17EntriesAfterASnapshotAreTakenAgain: a follower has a snapshot and the entries after it.
// Its reply was lost, so the leader sends them again.
func TestG17EntriesAfterASnapshotAreTakenAgain(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, func(_ int, cfg *Config) { cfg.Tuning.TrailingLogs = 3 })
		s.lead(0)
		for n := range 10 {
			s.mustPut("k", fmt.Sprint(n))
		}
		s.allSee("k", "9")
		_, err := s.nodes[1].Snapshot(t.Context())
		must(t, err)
		first, err := s.nodes[1].stores.Log.FirstIndex()
		must(t, err)
		if first < 3 {
			t.Fatalf("the log begins at %d: the snapshot has replaced too few entries", first)
		}
		term := s.nodes[0].raft().CurrentTerm()
		for name, c := range map[string]struct {
			term, index uint64
			taken       bool
		}{
			"first entry of the log":  {term, first, true},
			"leader of an older term": {term - 1, first, false},
			"entry before the log":    {term, first - 1, true}, // guard G21
		} {
			var before, entry raft.Log
			must(t, s.nodes[0].stores.Log.GetLog(c.index-1, &before))
			must(t, s.nodes[0].stores.Log.GetLog(c.index, &entry))
			request := s.heartbeat(0, c.term)
			request.PrevLogEntry, request.PrevLogTerm, request.Entries = before.Index, before.Term, []*raft.Log{&entry}
			var response raft.AppendEntriesResponse
			err := s.fakePeer(0).AppendEntries("n1", "n1", request, &response)
			if taken := err == nil && response.Success; taken != c.taken {
				t.Errorf("%s: %+v, %v", name, response, err)
			}
		}
		s.mustPut("k", "after")
		s.allSee("k", "after")
	})
}

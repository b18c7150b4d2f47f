package controller

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG16CandidateNamesNoLeader, although a snapshot has named one to raft.
func TestG16CandidateNamesNoLeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, nil)
		s.lead(1)
		s.mustPut("x", "0")
		s.allSee("x", "0")
		s.stop(0)
		s.mustPut("x", "1")
		view := s.nodes[1].View()
		s.stop(1)
		s.stop(2)
		s.start(0)
		eventually(t, "a candidate", func() bool {
			r := s.nodes[0].raft()
			return r != nil && r.State() == raft.Candidate
		})
		response, err := s.installSnapshot(1, 0, view.Term(), view, snapshotBytes(t, view))
		if err == nil || !strings.Contains(err.Error(), "is a candidate") {
			t.Fatalf("the snapshot was answered with %+v, %v", response, err)
		}
		if c := s.nodes[0]; c.Leader() != "" || c.IsMember() { // seed 7154: it was never deleted after its removal
			t.Errorf("the candidate takes %q for its leader", c.Leader())
		}
	})
}

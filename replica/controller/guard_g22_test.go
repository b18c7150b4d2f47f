package controller

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/memnet"
)

// TestG22CandidateKeepsItsMembers: a candidate among three voters waits for a pre-vote, and gets a
// snapshot with five voters. Two votes must not make it the leader of five.
func TestG22CandidateKeepsItsMembers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, nil)
		s.lead(0)
		s.mustPut("x", "0")
		s.allSee("x", "0")
		s.links[1][2].cut()
		s.links[2][1].hold(forward)
		s.cutBoth(0, 1, 2)
		s.stop(0)
		r := s.nodes[2].raft()
		eventually(t, "two candidates", func() bool { return r.State() == raft.Candidate && s.nodes[1].raft().State() == raft.Candidate })

		view := s.laterView(t, r.CurrentTerm(), r.LastIndex()+5)
		content := snapshotBytes(t, view)
		_, err := s.installSnapshotFrom(0, 2, view.Term(), view, bytes.NewReader(content), len(content),
			raft.Server{ID: "n3", Address: "n3"}, raft.Server{ID: "n4", Address: "n4"})
		s.links[2][1].release(forward)
		eventually(t, "n2 to be elected", func() bool { return r.State() == raft.Leader })
		if known := s.knownMembers(2); len(known) != 3 {
			t.Fatalf("two votes have elected the leader of %v", known)
		}
		if err == nil || err.Error() != errCandidate.Error() {
			t.Errorf("the snapshot was answered with %v", err)
		}
	})
}

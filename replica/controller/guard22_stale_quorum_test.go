package controller

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG22CandidateKeepsItsMembers: a candidate among three voters waits for a pre-vote, and gets a
// message with a fourth voter. Two votes must not make it the leader of four.
func TestG22CandidateKeepsItsMembers(t *testing.T) {
	for name, addVoter := range map[string]func(*testing.T, *linkedShard) error{
		"snapshot": addVoterBySnapshot,
		"entry after a late transfer": func(t *testing.T, s *linkedShard) error {
			must(t, s.fakePeer(0).TimeoutNow("n2", "n2", &raft.TimeoutNowRequest{RPCHeader: s.header(0)},
				&raft.TimeoutNowResponse{}))
			return addVoterByEntry(s)
		},
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				s := newShardWithWaitingCandidate(t)
				err := addVoter(t, s)
				s.links[2][1].release(forward)
				eventually(t, "n2 to be elected", func() bool { return s.nodes[2].raft().State() == raft.Leader })
				if known := s.knownMembers(2); len(known) != 3 {
					t.Fatalf("two votes have elected the leader of %v", known)
				}
				if err == nil || !strings.Contains(err.Error(), "is a candidate") {
					t.Errorf("the message was answered with %v", err)
				}
			})
		})
	}
}

func TestG22EntriesEndAnOrdinaryElection(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newShardWithWaitingCandidate(t)
		must(t, addVoterByEntry(s))
		if role, known := s.nodes[2].raft().State(), s.knownMembers(2); role != raft.Follower || len(known) != 4 {
			t.Errorf("n2 is a %v among %v", role, known)
		}
	})
}

// newShardWithWaitingCandidate has lost its leader n0. The requests of n2 to n1 are held.
func newShardWithWaitingCandidate(t *testing.T) *linkedShard {
	s := newLinkedShard(t, 3, nil)
	s.lead(0)
	s.mustPut("x", "0")
	s.allSee("x", "0")
	s.links[1][2].cut()
	s.links[2][1].hold(forward)
	s.cutBoth(0, 1, 2)
	s.stop(0)
	eventually(t, "two candidates", func() bool {
		return s.nodes[1].raft().State() == raft.Candidate && s.nodes[2].raft().State() == raft.Candidate
	})
	return s
}

func addVoterBySnapshot(t *testing.T, s *linkedShard) error {
	r := s.nodes[2].raft()
	view := s.laterView(t, r.CurrentTerm(), r.LastIndex()+5)
	content := snapshotBytes(t, view)
	_, err := s.installSnapshotFrom(0, 2, view.Term(), view, bytes.NewReader(content), len(content),
		raft.Server{ID: "n3", Address: "n3"})
	return err
}

func addVoterByEntry(s *linkedShard) error {
	term, last := s.nodes[2].raft().CurrentTerm(), s.nodes[2].raft().LastIndex()
	members := raft.Configuration{
		Servers: append(slices.Clone(s.knownMembers(2)), raft.Server{ID: "n3", Address: "n3"}),
	}
	return s.fakePeer(0).AppendEntries("n2", "n2", &raft.AppendEntriesRequest{
		RPCHeader: s.header(0), Term: term, PrevLogEntry: last, PrevLogTerm: term,
		Entries: []*raft.Log{
			{Index: last + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(members)},
		},
	}, &raft.AppendEntriesResponse{})
}

package raftguard

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG5SnapshotKeepsLaterMembers: a snapshot arrives while a follower stores its last entry, and a
// change of members after it. It does not know yet that they are committed.
func TestG5SnapshotKeepsLaterMembers(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		entries := []*raft.Log{
			{Index: last + 1, Term: term, Type: raft.LogNoop},
			membersEntry(term, last+2, raft.Nonvoter),
		}
		s.whileStoring(term, last, entries, func() { s.mustInstall(term, last+1) })
		if known := s.handle.Raft().GetConfiguration().Configuration().Servers; known[2].Suffrage != raft.Nonvoter {
			t.Errorf("the last change of members is forgotten: %v", known)
		}
	})
}

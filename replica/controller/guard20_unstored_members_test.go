package controller

import (
	"syscall"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG20UnstoredChangeOfMembersIsForgotten: a leader cannot store a change of members. The next
// leader commits another entry in its place.
func TestG20UnstoredChangeOfMembersIsForgotten(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s := newLinkedShard(t, 3, nil)
		s.lead(0)
		s.mustPut("k", "first")
		s.allSee("k", "first")
		s.logs[0].fail(syscall.ENOSPC)
		if err := s.nodes[0].raft().RemoveServer("n2", 0, 0).Error(); err == nil {
			t.Fatal("the change was stored")
		}
		s.leader(0)
		s.logs[0].fail(nil)
		s.mustPut("k", "last")
		s.allSee("k", "last")
		if known := s.knownMembers(0); len(known) != 3 {
			t.Errorf("the former leader knows the members %v", known)
		}
	})
}

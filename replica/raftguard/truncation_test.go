package raftguard

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// A leader's entry contradicts a change of members, and cannot be stored. Raft has undone the
// change by then, so its entry must be gone, too. The next leader has that entry: a follower that
// found it in its log would acknowledge it, and keep the old members.
func TestUndoneChangeOfMembersLeavesTheLog(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		change := membersEntry(term, last+1, raft.Nonvoter)
		s.mustAppend(term, last, change)
		s.log.refusal = errors.New("the disk is full")
		if s.accepts(term+1, term, noop(term+1, last+1)) {
			t.Fatal("an entry that was not stored is acknowledged")
		}
		s.log.refusal = nil
		s.Repair()
		time.Sleep(3 * s.cfg.DiskStallTimeout) // virtual time
		s.Repair()
		if !s.accepts(term+2, term, change) {
			t.Fatal("the change of members is refused")
		}
		if known := s.handle.Raft().GetConfiguration().Configuration().Servers; known[2].Suffrage != raft.Nonvoter {
			t.Errorf("the change of members is acknowledged, but not used: %v", known)
		}
	})
}

package raftguard

import (
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG17EntryThatIsNotAppliedIsTakenAgain: the entry after a snapshot is stored, but not yet known
// to be committed. The reply was lost, so the leader sends it again.
func TestG17EntryThatIsNotAppliedIsTakenAgain(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		s.mustInstall(term, last+5)
		for range 2 {
			s.mustAppend(term, last+5, noop(term, last+6))
		}
	})
}

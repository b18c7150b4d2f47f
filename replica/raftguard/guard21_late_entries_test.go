package raftguard

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestG21LateEntriesKeepTheMembers: a message with an old change of members arrives after a
// snapshot that has a later one.
func TestG21LateEntriesKeepTheMembers(t *testing.T) {
	for name, count := range map[string]uint64{"ends before the snapshot": 2, "ends with it": 5, "ends after it": 7} {
		memnet.Run(t, name, func(t *testing.T) {
			s, term, last := newFollower(t)
			s.mustInstall(term, last+5)
			entries := []*raft.Log{membersEntry(term, last+1, raft.Nonvoter)}
			for index := last + 2; index <= last+count; index++ {
				entries = append(entries, noop(term, index))
			}
			s.mustAppend(term, last, entries...)
			if known := s.handle.Raft().GetConfiguration().Configuration().Servers; known[2].Suffrage != raft.Voter {
				t.Errorf("the members of the snapshot are forgotten: %v", known)
			}
			if got, want := s.handle.Raft().LastIndex(), last+max(count, 5); got != want {
				t.Errorf("the last index is %d, want %d", got, want)
			}
		})
	}
}

// TestRepeatedEntryDeletesNothing: a late message repeats an entry that is stored and not applied,
// so guard G21 lets it pass. The acknowledged entry after it must stay.
func TestRepeatedEntryDeletesNothing(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		s, term, last := newFollower(t)
		repeated := noop(term, last+1)
		s.mustAppend(term, last, repeated, noop(term, last+2))
		s.mustAppend(term, last, repeated)
		if end := s.stores.Log.Stored(); end != last+2 {
			t.Errorf("the log ends at %d, want %d", end, last+2)
		}
	})
}

package controller

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/memnet"
)

// TestG21LateEntriesKeepTheMembers: a message with an old change of members arrives after a
// snapshot that has a later one.
func TestG21LateEntriesKeepTheMembers(t *testing.T) {
	for name, count := range map[string]uint64{"ends before the snapshot": 2, "ends with it": 5, "ends after it": 7} {
		memnet.Run(t, name, func(t *testing.T) {
			s, term, last := newShardWithLoneFollower(t)
			s.mustInstall(t, term, last+5)
			entries := []*raft.Log{s.membersEntry(term, last+1, raft.Nonvoter)}
			for index := last + 2; index <= last+count; index++ {
				entries = append(entries, &raft.Log{Index: index, Term: term, Type: raft.LogNoop})
			}
			s.mustAppend(term, last, entries...)
			if known := s.knownMembers(2); known[2].Suffrage != raft.Voter {
				t.Errorf("the members of the snapshot are forgotten: %v", known)
			}
			if got, want := s.nodes[2].raft().LastIndex(), last+max(count, 5); got != want {
				t.Errorf("the last index is %d, want %d", got, want)
			}
		})
	}
}

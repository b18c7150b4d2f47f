package controller

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"
)

var errUnstoredMembers = errors.New("a change of members could not be stored: the log takes no entries until raft is replaced")

// memberCheckedLog notices that a leader could not store a change of members (guard G20). Raft
// steps down, but uses the new members although no log has them. It takes them for committed when
// another entry is committed at that index. So the log takes no more entries from this instance,
// and Controller.repair replaces it.
type memberCheckedLog struct {
	raft.LogStore
	g *group
}

// StoreLogs implements raft.LogStore.
func (l memberCheckedLog) StoreLogs(entries []*raft.Log) error {
	if l.g.hasUnstoredMembers.Load() {
		return errUnstoredMembers
	}
	err := l.LogStore.StoreLogs(entries)
	if err != nil && slices.ContainsFunc(entries, changesMembers) {
		// A follower uses new members only after it has stored them.
		if r := l.g.raft(); r != nil && r.State() == raft.Leader {
			l.g.hasUnstoredMembers.Store(true)
		}
	}
	return err
}

func changesMembers(entry *raft.Log) bool { return entry.Type == raft.LogConfiguration }

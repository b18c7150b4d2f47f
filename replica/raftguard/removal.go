package raftguard

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// commitPollInterval is how often holdRemoval reads the commit index. It has to poll, because raft
// does not signal a new commit index.
const commitPollInterval = 5 * time.Millisecond

// holdRemoval delays a message that contains the receiver's own removal until that entry is
// committed (guard G26, early removal). The entry can be committed without the receiver.
// holdRemoval returns errTermOver if this replica stops leading first.
//
// A voter that has stored its own removal no longer starts elections, but until the removal is
// committed the shard may still need it as a leader (section 4.2.2 of Ongaro's dissertation).
func (t *transport) holdRemoval(to raft.ServerID, request *raft.AppendEntriesRequest) error {
	for index := uncommittedRemoval(to, request); index != 0; time.Sleep(commitPollInterval) {
		r := t.raft.Load()
		// read this before the term, because a later term may commit a different entry at index
		isCommitted := r.CommitIndex() >= index
		if r.State() != raft.Leader || t.isTermOver(request.Term) {
			return errTermOver
		}
		if isCommitted {
			break
		}
	}
	return nil
}

// uncommittedRemoval returns the index of an uncommitted entry in the request that removes the
// receiver, or 0 if there is none. It ignores entries of earlier terms: if their configuration
// lacks the receiver, that is only because the receiver was added later.
func uncommittedRemoval(to raft.ServerID, request *raft.AppendEntriesRequest) uint64 {
	isReceiver := func(s raft.Server) bool { return s.ID == to }
	for _, entry := range request.Entries {
		isNewest := changesMembers(entry) && entry.Term == request.Term && entry.Index > request.LeaderCommitIndex
		if isNewest && !slices.ContainsFunc(raft.DecodeConfiguration(entry.Data).Servers, isReceiver) {
			return entry.Index
		}
	}
	return 0
}

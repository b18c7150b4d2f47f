package raftguard

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// commitPollInterval is needed because raft does not signal a new commit index.
const commitPollInterval = 5 * time.Millisecond

// holdRemoval waits until an entry that removes the receiver is committed (guard G26, early
// removal). That does not need the receiver. It returns errTermOver if the leadership ends first.
//
// With the entry, raft no longer starts elections, although the others may still need this voter
// (section 4.2.2 of Ongaro's dissertation).
func (t *transport) holdRemoval(to raft.ServerID, request *raft.AppendEntriesRequest) error {
	for index := uncommittedRemoval(to, request); index != 0; time.Sleep(commitPollInterval) {
		r := t.raft.Load()
		isCommitted := r.CommitIndex() >= index // first: a later term may commit another entry
		if r.State() != raft.Leader || t.isTermOver(request.Term) {
			return errTermOver
		}
		if isCommitted {
			break
		}
	}
	return nil
}

// uncommittedRemoval returns the index of the entry that removes the receiver, or 0. Entries of
// earlier terms can lack it only because it was added later.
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

package controller

import (
	"errors"

	"github.com/hashicorp/raft"
)

var (
	errLogBeforeSnapshot = errors.New("this node's log still ends before its snapshot: its entries are held back")
	errTermOver          = errors.New("this node no longer leads in the term of the message")
)

// checkOldEntries refuses to send a message that could present uncommitted entries as committed
// (guard G18). A replica that installs a snapshot keeps its old entries until its next write, and
// the last ones may never have been committed. Raft can read them for a message in two cases:
//
//   - The replica was deposed, and a goroutine of its old term still replicates. It reads the
//     commit index of the new term.
//   - The replica was elected, and replicates before its first write has ended. It reads older
//     entries only after a follower has refused the first message, so that one is held back.
func (t *raftTransport) checkOldEntries(request *raft.AppendEntriesRequest) error {
	if isHeartbeat(request) {
		return nil
	}
	// The message is complete, so a term that is the same now was the same while raft made it.
	if r := t.g.raft(); r != nil && r.CurrentTerm() != request.Term {
		return errTermOver
	}
	if end := t.g.c.stores.Log.Stored(); end != 0 && end < request.PrevLogEntry {
		return errLogBeforeSnapshot
	}
	return nil
}

// limitCommitIndex lets a message commit only the entries that it shows to be the leader's (guard
// G19; rule 5 of AppendEntries in figure 2 of the Raft paper). Raft commits up to the end of the
// follower's log, where entries of a deposed leader may still be.
func limitCommitIndex(rpc raft.RPC) {
	if request, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		request.LeaderCommitIndex = min(request.LeaderCommitIndex, request.PrevLogEntry+uint64(len(request.Entries)))
	}
}

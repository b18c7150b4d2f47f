package raftguard

import (
	"errors"
	"slices"

	"github.com/hashicorp/raft"
)

var (
	errLogBeforeSnapshot = errors.New("this node's log still ends before its snapshot: its entries are held back")
	errTermOver          = errors.New("this node no longer leads in the term of the message")
)

// checkOldEntries refuses to send a message that could present uncommitted entries as committed
// (guard G18, log gap). A replica that installs a snapshot keeps its old entries until its next
// write, and the last ones may never have been committed. Raft can read them for a message in two
// cases:
//
//   - The replica was deposed, but a goroutine from its old term is still replicating, and reads
//     the commit index of the new term.
//   - The replica was elected, and replicates before its first write has finished. Raft reads older
//     entries only after a follower has refused the first message, so it is enough to hold back
//     that first message.
func (t *transport) checkOldEntries(request *raft.AppendEntriesRequest) error {
	if isHeartbeat(request) {
		return nil
	}
	if t.isTermOver(request.Term) {
		return errTermOver
	}
	if end := t.logEnd(); end != 0 && end < request.PrevLogEntry {
		return errLogBeforeSnapshot
	}
	return nil
}

// isTermOver reports whether raft has left the given term. Call it with the term of a message that
// raft has finished building. Terms only increase, so if the term is still current, it was also
// current while raft built the message.
func (t *transport) isTermOver(term uint64) bool {
	r := t.raft.Load()
	return r != nil && r.CurrentTerm() != term
}

// limitCommitIndex lowers the commit index in a message to the last entry that the message proves
// to match the leader's log (guard G19, excess commit; rule 5 of AppendEntries in figure 2 of the
// Raft paper). Raft would commit up to the end of the follower's log, which may still contain
// entries from a deposed leader.
func limitCommitIndex(rpc raft.RPC) {
	if request, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		request.LeaderCommitIndex = min(request.LeaderCommitIndex, lastIndexOf(request))
	}
}

// skipApplied removes from a message the entries that this replica has already applied (guard G21,
// late entries). If the replica got those entries through a snapshot, raft would store them now,
// and would mistake an old membership change among them for the newest one.
//
// Skipping them is safe because they are committed, so every leader whose term raft accepts has the
// same entries. If the message contains the last applied entry, raft still compares that entry's
// term with its log.
func (t *transport) skipApplied(rpc raft.RPC) {
	request, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || len(request.Entries) == 0 {
		return
	}
	if slices.ContainsFunc(request.Entries, changesMembers) {
		t.awaitMainLoop() // raft may just be installing a snapshot that covers these entries
	}
	// Use raft's applied index rather than the state machine's, because the data in a snapshot can
	// be ahead of the snapshot's last index.
	applied := t.raft.Load().AppliedIndex()
	if applied <= request.PrevLogEntry {
		return
	}
	skipped := applied - request.PrevLogEntry
	if skipped > uint64(len(request.Entries)) {
		request.PrevLogEntry, request.PrevLogTerm, request.Entries = 0, 0, nil
		return
	}
	request.PrevLogEntry, request.PrevLogTerm = applied, request.Entries[skipped-1].Term
	request.Entries = request.Entries[skipped:]
}

// matchBeforeLog lets raft accept entries that start exactly where this replica's log starts (guard
// G17, snapshot loop). Raft looks for the preceding entry only in the log. If a snapshot has
// replaced that entry, raft refuses the message. The leader then sends a snapshot that the replica
// already has, followed by the same entries, and so on forever.
//
// matchBeforeLog clears the preceding index in the message, which makes raft skip the check. That
// is safe because the preceding entry is applied here and therefore committed, so every leader
// whose term raft accepts has the same entry.
func (t *transport) matchBeforeLog(rpc raft.RPC) {
	request, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || request.PrevLogEntry == 0 {
		return
	}
	r, before := t.raft.Load(), request.PrevLogEntry
	if before >= r.LastIndex() || before > t.cfg.FSM.AppliedIndex() {
		return
	}
	var entry raft.Log
	log := t.cfg.Stores.Log
	if log.GetLog(before, &entry) == raft.ErrLogNotFound && log.GetLog(before+1, &entry) == nil {
		request.PrevLogEntry, request.PrevLogTerm = 0, 0
	}
}

var errLaterTerm = errors.New("the message brings entries of a later term: its sender is no longer the leader")

// refuseLaterTerm refuses a message whose entries or snapshot have a later term than the message
// itself (guard G15, later term). A deposed leader can send such a message, because its replication
// goroutines read the log while raft's main loop is already storing entries from the next leader.
// The receiver would store these entries before it has learned of their term. After a restart, that
// would look as if the stored term had been lost (see hardState.check in raftstore).
func refuseLaterTerm(rpc raft.RPC) bool {
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if n := len(request.Entries); n == 0 || request.Entries[n-1].Term <= request.Term {
			// Checking the last entry is enough, because it has the highest term.
			return false
		}
		rpc.Respond(nil, errLaterTerm)
	case *raft.InstallSnapshotRequest:
		if request.LastLogTerm <= request.Term {
			return false
		}
		answerUnread(rpc, nil, errLaterTerm)
	default:
		return false
	}
	return true
}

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
//   - The replica was deposed, and a goroutine of its old term still replicates. It reads the
//     commit index of the new term.
//   - The replica was elected, and replicates before its first write has ended. It reads older
//     entries only after a follower has refused the first message, so that one is held back.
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

// isTermOver takes the term of a complete message. A term that is the same now was the same while
// raft made the message.
func (t *transport) isTermOver(term uint64) bool {
	r := t.raft.Load()
	return r != nil && r.CurrentTerm() != term
}

// limitCommitIndex lets a message commit only the entries that it shows to be the leader's (guard
// G19, excess commit; rule 5 of AppendEntries in figure 2 of the Raft paper). Raft commits up to
// the end of the follower's log, where entries of a deposed leader may still be.
func limitCommitIndex(rpc raft.RPC) {
	if request, ok := rpc.Command.(*raft.AppendEntriesRequest); ok {
		request.LeaderCommitIndex = min(request.LeaderCommitIndex, lastIndexOf(request))
	}
}

// skipApplied removes from a message the entries that are applied here (guard G21, late entries).
// If they came in a snapshot, raft would store them now, and take an old change of members for the
// newest one.
//
// The entries are committed, so each leader whose term raft accepts has the same ones. If the
// message contains the last applied entry, raft still compares its term with the log.
func (t *transport) skipApplied(rpc raft.RPC) {
	request, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || len(request.Entries) == 0 {
		return
	}
	if slices.ContainsFunc(request.Entries, changesMembers) {
		t.awaitMainLoop() // it may be installing that snapshot
	}
	// Not the index of the state machine: a snapshot's data may be ahead of its last entry.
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

// matchBeforeLog lets raft take entries that begin where this log begins (guard G17, snapshot
// loop). Raft looks for the entry before them in the log only. If a snapshot has replaced that
// entry, it refuses, gets a snapshot that it has already, and then the same entries again.
//
// The entry is applied here, so it is committed, and each leader whose term raft accepts has the
// same one. Raft checks nothing if the message names no entry before.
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
	if log := t.cfg.Stores.Log; log.GetLog(before, &entry) == raft.ErrLogNotFound && log.GetLog(before+1, &entry) == nil {
		request.PrevLogEntry, request.PrevLogTerm = 0, 0
	}
}

var errLaterTerm = errors.New("the message brings entries of a later term: its sender is no longer the leader")

// refuseLaterTerm refuses entries, or a snapshot, of a later term than the message that brings them
// (guard G15, later term). A deposed leader may send such a message: its replication reads the log
// beside raft's main loop, which already has entries of the next leader. Raft would store them
// before it knows of their term; after a restart that looks like a lost term (see raftstore,
// hardState.check).
func refuseLaterTerm(rpc raft.RPC) bool {
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		if n := len(request.Entries); n == 0 || request.Entries[n-1].Term <= request.Term {
			// the last entry has the highest term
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

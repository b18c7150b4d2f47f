package controller

import (
	"slices"

	"github.com/hashicorp/raft"
)

// skipApplied removes from a message the entries that are applied here (guard G21). If they came in
// a snapshot, raft would store them now, and take an old change of members for the newest one.
//
// The entries are committed, so each leader whose term raft accepts has the same ones. If the
// message contains the last applied entry, raft still compares its term with the log.
func (t *raftTransport) skipApplied(rpc raft.RPC) {
	request, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || len(request.Entries) == 0 {
		return
	}
	if slices.ContainsFunc(request.Entries, changesMembers) {
		t.awaitMainLoop() // it may be installing that snapshot
	}
	// Not the index of the state machine: a snapshot's data may be ahead of its last entry.
	applied := t.g.raft().AppliedIndex()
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

// matchBeforeLog lets raft take entries that begin where this log begins (guard G17). Raft looks
// for the entry before them in the log only. If a snapshot has replaced that entry, it refuses,
// gets a snapshot that it has already, and then the same entries again.
//
// The entry is applied here, so it is committed, and each leader whose term raft accepts has the
// same one. Raft checks nothing if the message names no entry before.
func (t *raftTransport) matchBeforeLog(rpc raft.RPC) {
	request, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || request.PrevLogEntry == 0 {
		return
	}
	r, before := t.g.raft(), request.PrevLogEntry
	if before >= r.LastIndex() || before > t.g.c.View().Index() {
		return
	}
	var entry raft.Log
	if log := t.g.c.stores.Log; log.GetLog(before, &entry) == raft.ErrLogNotFound && log.GetLog(before+1, &entry) == nil {
		request.PrevLogEntry, request.PrevLogTerm = 0, 0
	}
}

package controller

import "github.com/hashicorp/raft"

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
	if r == nil || before >= r.LastIndex() || before > t.g.c.View().Index() {
		return
	}
	var entry raft.Log
	if log := t.g.c.stores.Log; log.GetLog(before, &entry) == raft.ErrLogNotFound && log.GetLog(before+1, &entry) == nil {
		request.PrevLogEntry, request.PrevLogTerm = 0, 0
	}
}

package controller

import "github.com/hashicorp/raft"

// answerLateSnapshot answers a snapshot as installed if this replica has all of its entries (guard
// G5; rule 6 in figure 13 of the Raft paper). Raft would install it. That rolls the state machine
// back, and makes raft forget the changes of members that follow in the log. A leader of an earlier
// term is told the newer one.
func (t *raftTransport) answerLateSnapshot(rpc raft.RPC) bool {
	request, ok := rpc.Command.(*raft.InstallSnapshotRequest)
	if !ok {
		return false
	}
	t.awaitMainLoop() // it may be storing these entries
	r := t.g.raft()
	late, err := t.hasEntriesOf(r, request)
	if err != nil {
		answerUnread(rpc, nil, err)
		return true
	}
	if !late {
		return false
	}
	term := r.CurrentTerm()
	answerUnread(rpc, &raft.InstallSnapshotResponse{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term, Success: request.Term >= term}, nil)
	t.g.c.metrics.lateSnapshots.Inc()
	t.g.c.log.Info("refused a late snapshot", "snapshot_index", request.LastLogIndex, "commit_index", r.CommitIndex())
	return true
}

// hasEntriesOf reports whether the snapshot's last entry is committed here, or in the log.
func (t *raftTransport) hasEntriesOf(r *raft.Raft, snapshot *raft.InstallSnapshotRequest) (bool, error) {
	// After a restart raft's commit index is 0 for a while.
	if have := max(r.CommitIndex(), t.g.c.View().Index()); have != 0 && snapshot.LastLogIndex <= have {
		return true, nil
	}
	var entry raft.Log
	switch err := t.g.guardedLog().GetLog(snapshot.LastLogIndex, &entry); err {
	case nil:
		return entry.Term == snapshot.LastLogTerm, nil
	case raft.ErrLogNotFound:
		return false, nil
	default:
		return false, err
	}
}

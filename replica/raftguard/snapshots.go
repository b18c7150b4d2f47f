package raftguard

import (
	"io"

	"github.com/hashicorp/raft"
)

// answerLateSnapshot acknowledges a snapshot without installing it if this replica already has all
// entries that the snapshot covers (guard G5, late snapshot; rule 6 in figure 13 of the Raft
// paper). Raft would install the snapshot, which would roll the state machine back and make raft
// forget the membership changes that follow in the log. If the sender's term is out of date, the
// reply is a refusal with the current term.
func (t *transport) answerLateSnapshot(rpc raft.RPC) bool {
	request, ok := rpc.Command.(*raft.InstallSnapshotRequest)
	if !ok {
		return false
	}
	t.awaitMainLoop() // raft may just be storing the entries that the snapshot covers
	r := t.raft.Load()
	late, err := t.hasEntriesOf(r, request)
	if err != nil {
		answerUnread(rpc, nil, err)
		return true
	}
	if !late {
		return false
	}
	term := r.CurrentTerm()
	answerUnread(rpc, &raft.InstallSnapshotResponse{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax},
		Term:      term,
		Success:   request.Term >= term,
	}, nil)
	t.cfg.LateSnapshots.Inc()
	t.cfg.Logger.Info("refused a late snapshot",
		"snapshot_index", request.LastLogIndex, "commit_index", r.CommitIndex())
	return true
}

// hasEntriesOf reports whether the snapshot's last entry is committed here, or in the log.
func (t *transport) hasEntriesOf(r *raft.Raft, snapshot *raft.InstallSnapshotRequest) (bool, error) {
	// After a restart raft's commit index is 0 for a while.
	if have := max(r.CommitIndex(), t.cfg.FSM.AppliedIndex()); have != 0 && snapshot.LastLogIndex <= have {
		return true, nil
	}
	var entry raft.Log
	//nolint:errorlint // Raft compares this error with ==
	switch err := t.log.GetLog(snapshot.LastLogIndex, &entry); err {
	case nil:
		return entry.Term == snapshot.LastLogTerm, nil
	case raft.ErrLogNotFound:
		return false, nil
	default:
		return false, err
	}
}

// withSnapshotCheck wraps the reader of an InstallSnapshot message, so that reading fails if the
// snapshot could not be restored. Raft stores a snapshot before it restores it, and with an invalid
// snapshot on its disk the replica could never start again.
//
// Reading also fails while this replica is a candidate (guard G22, stale quorum). Raft reads the
// snapshot on its main loop, so the role cannot change between this check and the end of the
// installation.
func (t *transport) withSnapshotCheck(rpc raft.RPC) raft.RPC {
	if request, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
		rpc.Reader = &checkedReader{from: rpc.Reader, check: func(r io.Reader) error {
			if t.raft.Load().State() == raft.Candidate {
				return errCandidate
			}
			return t.cfg.FSM.CheckSnapshot(r, request.LastLogIndex)
		}}
	}
	return rpc
}

// checkedReader passes the data of from through check, and returns the error of check at the end of
// the data. The first Read starts a goroutine, which ends once all data has been read. The
// goroutine cannot leak, because raft reads a snapshot either completely or not at all.
type checkedReader struct {
	from   io.Reader
	check  func(io.Reader) error
	passed *io.PipeReader
}

// Read implements io.Reader.
func (r *checkedReader) Read(b []byte) (int, error) {
	if r.passed == nil {
		var w *io.PipeWriter
		r.passed, w = io.Pipe()
		go func() {
			err := r.check(io.TeeReader(r.from, w))
			// drain the snapshot, or raft would parse the rest of it as the next message
			_, _ = io.Copy(io.Discard, r.from)
			w.CloseWithError(err)
		}()
	}
	return r.passed.Read(b)
}

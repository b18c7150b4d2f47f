package controller

import (
	"fmt"
	"io"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/store"
)

// withSnapshotCheck makes reading the snapshot of a message fail if it could not be restored. Raft
// stores a snapshot before it restores it, and the replica would never start again with it.
//
// Reading also fails at a candidate (guard G22). Raft's main loop is the reader, so the role
// cannot change between this check and the end of the installation.
func (g *group) withSnapshotCheck(rpc raft.RPC) raft.RPC {
	if request, ok := rpc.Command.(*raft.InstallSnapshotRequest); ok {
		rpc.Reader = &checkedReader{from: rpc.Reader, check: func(r io.Reader) error {
			if g.raft().State() == raft.Candidate {
				return errCandidate
			}
			return g.c.checkSnapshot(r, request)
		}}
	}
	return rpc
}

func (c *Controller) checkSnapshot(content io.Reader, request *raft.InstallSnapshotRequest) error {
	index, theirs, err := store.CheckSnapshot(c.paceFirstSnapshot(content))
	own, known := c.View().Identity()
	switch {
	case err != nil:
		return err
	case index < request.LastLogIndex: // it may be ahead, after raft was replaced (guard G8)
		return fmt.Errorf("the snapshot ends at entry %d, but its message says %d", index, request.LastLogIndex)
	case theirs != nil && (!c.isOwn(*theirs) || known && own != *theirs):
		return fmt.Errorf("the snapshot is of another shard: %+v", *theirs)
	}
	return nil
}

// checkedReader passes on what check reads, and ends with its error. The first Read starts a
// goroutine, which ends when everything was read. Raft reads a snapshot to its end or not at all.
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
			_, _ = io.Copy(io.Discard, r.from) // raft would take the rest for the next message
			w.CloseWithError(err)
		}()
	}
	return r.passed.Read(b)
}

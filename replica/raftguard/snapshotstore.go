package raftguard

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
)

// pauseAfterFailedRead implements guard G25 (failed read). During a leadership transfer, raft
// retries a failed read of the log or of a snapshot without any delay, which would use a whole
// core. The pause is as long as raft's own pause after a failed message.
func pauseAfterFailedRead() { time.Sleep(10 * time.Millisecond) }

// guardedSnapshots is the snapshot store as raft sees it.
type guardedSnapshots struct {
	*raftstore.Snapshots
	raft *lateRaft
}

// List implements raft.SnapshotStore. Once raft is running, it calls List only when it needs a
// snapshot, so an empty list counts as a failed read.
func (s guardedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	list, err := s.Snapshots.List()
	if len(list) == 0 && s.raft.Load() != nil {
		pauseAfterFailedRead()
	}
	return list, err
}

// Open implements raft.SnapshotStore. While raft is starting, Open skips the usual verification to
// save time, because the snapshot then goes to FSM.Restore, which verifies all of it.
func (s guardedSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if s.raft.Load() == nil {
		return s.OpenForRestore(id)
	}
	meta, state, err := s.Snapshots.Open(id)
	if err != nil {
		pauseAfterFailedRead()
	}
	return meta, state, err
}

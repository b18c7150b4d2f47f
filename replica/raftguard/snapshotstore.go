package raftguard

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
)

// pauseAfterFailedRead is guard G25 (failed read). During a leadership transfer, raft repeats a
// failed read of the log or a snapshot at once. It waits this long after a failed message.
func pauseAfterFailedRead() { time.Sleep(10 * time.Millisecond) }

// guardedSnapshots is the snapshot store as raft sees it.
type guardedSnapshots struct {
	*raftstore.Snapshots
	raft *lateRaft
}

// List implements raft.SnapshotStore. After its start, raft asks only if it needs a snapshot.
func (s guardedSnapshots) List() ([]*raft.SnapshotMeta, error) {
	list, err := s.Snapshots.List()
	if len(list) == 0 && s.raft.Load() != nil {
		pauseAfterFailedRead()
	}
	return list, err
}

// Open implements raft.SnapshotStore. It shortens the start of raft: the snapshot that is opened
// then goes to FSM.Restore, which verifies all of it.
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

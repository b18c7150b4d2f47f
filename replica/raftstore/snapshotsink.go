package raftstore

import (
	"errors"
	"os"

	"github.com/hashicorp/raft"
)

// snapshotSyncBytes is how much of a snapshot is written between two syncs.
const snapshotSyncBytes = 4 << 20

// syncingSink syncs a snapshot in pieces. Raft alone syncs it at its end, and each write to the log
// would then wait until the disk has taken the whole snapshot.
type syncingSink struct {
	raft.SnapshotSink
	path     string // of the file that the inner sink writes
	unsynced int    // bytes
}

// Write implements raft.SnapshotSink.
func (s *syncingSink) Write(p []byte) (int, error) {
	n, err := s.SnapshotSink.Write(p)
	if s.unsynced += n; err != nil || s.unsynced < snapshotSyncBytes {
		return n, err
	}
	s.unsynced = 0
	f, err := os.OpenFile(s.path, os.O_WRONLY, 0)
	if err != nil {
		return n, err
	}
	return n, errors.Join(syncData(f), f.Close())
}

package raftstore

import (
	"errors"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// snapshotSyncBytes is how much of a snapshot is written between two syncs.
const snapshotSyncBytes = 4 << 20

// syncingSink syncs a snapshot in pieces. Raft alone syncs it at its end, and each write to the log
// would then wait until the disk has taken the whole snapshot. It also removes a snapshot that has
// failed: raft leaves it if the disk is full, and so the disk would stay full.
type syncingSink struct {
	raft.SnapshotSink
	path     string // of the file that the inner sink writes
	unsynced int    // bytes
	onFinish func() // is called when the snapshot is stored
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

// Close implements raft.SnapshotSink.
func (s *syncingSink) Close() error {
	err := s.SnapshotSink.Close()
	if err == nil {
		s.onFinish()
	}
	return s.removeAfter(err)
}

// Cancel implements raft.SnapshotSink.
func (s *syncingSink) Cancel() error { return s.removeAfter(s.SnapshotSink.Cancel()) }

func (s *syncingSink) removeAfter(err error) error {
	if err != nil {
		removeUnfinished(filepath.Dir(s.path))
	}
	return err
}

// removeUnfinished removes the temporary folder of a snapshot, if it is still there. If that fails,
// the next start removes it.
func removeUnfinished(folder string) {
	_ = os.Truncate(filepath.Join(folder, "state.bin"), 0) // raft may have left it open
	_ = os.RemoveAll(folder)
}

package raftstore

import (
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// FirstState is the initial state of a shard that was created by a split. Raft sees it as a
// snapshot, but it is not stored in this directory. Instead, the parent shard keeps the data until
// every replica of the new shard has a snapshot of its own.
type FirstState struct {
	Index, Term   uint64 // of the last entry that the state includes; the log starts after that entry
	Configuration raft.Configuration
	// Open returns the state in the snapshot format, and its size in bytes. It is called when a
	// follower needs the state.
	Open func() (state io.ReadCloser, size int64, err error)
}

// firstStateID is the snapshot id under which raft sees the FirstState.
const firstStateID = "first-state"

func (f *FirstState) meta(size int64) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: firstStateID, Index: f.Index, Term: f.Term,
		Configuration: f.Configuration, ConfigurationIndex: f.Index, Size: size,
	}
}

// HasSnapshot reports whether a replica's data directory contains a finished snapshot, even a
// damaged one. It syncs the snapshot directory, so that the snapshot's name is durable, but
// modifies no file.
func HasSnapshot(directory string) (bool, error) {
	list, err := listSnapshots(filepath.Join(directory, snapshotDirectory))
	if len(list) > 0 && err == nil {
		err = syncDirectory(filepath.Join(directory, snapshotDirectory))
	}
	return len(list) > 0 || err != nil, err
}

// HasIdentity reports whether a directory is the data directory of a replica.
func HasIdentity(directory string) bool {
	_, err := os.Stat(filepath.Join(directory, IdentityFile))
	return err == nil
}

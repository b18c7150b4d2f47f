package raftstore

import (
	"io"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// FirstState is the state that a shard begins with when another shard has split. It stands for a
// snapshot that is not on this disk: the other shard keeps what is in it until every replica has a
// snapshot of its own.
type FirstState struct {
	Index, Term   uint64 // of the last entry in it: the log begins behind it
	Configuration raft.Configuration
	// Open gives the state as it would be in a snapshot, and its size in bytes. It is called when a
	// follower needs it.
	Open func() (state io.ReadCloser, size int64, err error)
}

// firstStateID is what raft knows the first state by, among snapshots.
const firstStateID = "first-state"

func (f *FirstState) meta(size int64) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: firstStateID, Index: f.Index, Term: f.Term,
		Configuration: f.Configuration, ConfigurationIndex: f.Index, Size: size,
	}
}

// HasSnapshot reports whether a replica's data directory has a finished snapshot, damaged or not.
// It makes the snapshot's name durable, and changes nothing.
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

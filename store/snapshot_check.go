package store

import (
	"io"
	"sync/atomic"
)

// CheckSnapshot verifies a snapshot as Restore does, but keeps the rows of only one slot in memory
// at a time. It returns the index of the snapshot's last entry and its identity, which is nil if
// the shard was not yet initialised.
func CheckSnapshot(r io.Reader) (index uint64, id *Identity, err error) {
	b := &builder{frames: newFrameReader(r), state: new(state), progress: new(atomic.Uint64), dropRows: true}
	if err := b.build(); err != nil {
		return 0, nil, err
	}
	return b.state.index, b.state.identity, nil
}

// SnapshotDataBytes returns View.DataBytes of a snapshot. It reads and verifies only the header.
func SnapshotDataBytes(r io.Reader) (uint64, error) {
	b := &builder{frames: newFrameReader(r), state: new(state)}
	if err := b.frames.magic(); err != nil {
		return 0, err
	}
	if err := b.readHeader(); err != nil {
		return 0, err
	}
	return b.header.dataBytes, nil
}

package raftguard

import (
	"errors"

	"github.com/hashicorp/raft"
)

var errOvertaken = errors.New("a newer snapshot has arrived from the leader")

// SnapshotOrder prevents raft from recording one of its own snapshots as the newest after it has
// installed a newer snapshot from the leader (guard G24, forgotten snapshot). Raft records its own
// snapshot between Persist and Release, and records an installed snapshot after Restore.
type SnapshotOrder struct {
	lock     chan struct{} // a mutex, held while it contains a value; the holder may wait for the disk
	restores uint64        // the number of restores; written under lock, only by the state machine's goroutine
}

// NewSnapshotOrder returns a SnapshotOrder for one state machine.
func NewSnapshotOrder() *SnapshotOrder { return &SnapshotOrder{lock: make(chan struct{}, 1)} }

// Restored must be called at the end of a successful FSM.Restore.
func (o *SnapshotOrder) Restored() {
	o.lock <- struct{}{}
	o.restores++
	<-o.lock
}

// Guard wraps the result of FSM.Snapshot, so that its Persist fails if another snapshot has been
// restored in the meantime.
func (o *SnapshotOrder) Guard(s raft.FSMSnapshot) raft.FSMSnapshot {
	return &orderedSnapshot{inner: s, order: o, restores: o.restores}
}

type orderedSnapshot struct {
	inner     raft.FSMSnapshot
	order     *SnapshotOrder
	restores  uint64 // the value of order.restores when the snapshot was begun
	holdsLock bool
}

// Persist implements raft.FSMSnapshot.
func (s *orderedSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.inner.Persist(sink); err != nil {
		return err
	}
	s.order.lock <- struct{}{}
	s.holdsLock = true
	if s.order.restores != s.restores {
		return errOvertaken
	}
	return nil
}

// Release implements raft.FSMSnapshot.
func (s *orderedSnapshot) Release() {
	s.inner.Release()
	if s.holdsLock {
		<-s.order.lock
	}
}

package raftguard

import (
	"errors"

	"github.com/hashicorp/raft"
)

var errOvertaken = errors.New("a newer snapshot has arrived from the leader")

// SnapshotOrder keeps raft from taking a snapshot of its own for the newest one after it has
// installed one from the leader (guard G24, forgotten snapshot). Raft records the first between
// Persist and Release, and the second after Restore.
type SnapshotOrder struct {
	lock     chan struct{} // full while it is held, which may include a wait for the disk
	restores uint64        // written with the lock, by the goroutine of the state machine
}

// NewSnapshotOrder returns the order for one state machine.
func NewSnapshotOrder() *SnapshotOrder { return &SnapshotOrder{lock: make(chan struct{}, 1)} }

// Restored must be called at the end of a successful FSM.Restore.
func (o *SnapshotOrder) Restored() {
	o.lock <- struct{}{}
	o.restores++
	<-o.lock
}

// Guard wraps the result of FSM.Snapshot, so that its Persist fails after a later restore.
func (o *SnapshotOrder) Guard(s raft.FSMSnapshot) raft.FSMSnapshot {
	return &orderedSnapshot{inner: s, order: o, restores: o.restores}
}

type orderedSnapshot struct {
	inner     raft.FSMSnapshot
	order     *SnapshotOrder
	restores  uint64 // when it was begun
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

package controller

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/store"
)

// applyResponse is what raft's future carries back for one entry.
type applyResponse struct {
	results     []store.Result
	index, term uint64
	err         error
}

// fsm connects raft and the state machine. It implements raft.BatchingFSM, so that it also gets
// configuration entries: they raise the applied index, too, and a read may wait for that. One
// goroutine of raft calls all methods.
type fsm struct {
	c       *Controller
	machine *store.StateMachine
	changed broadcast // fires after each published view
	// nanoseconds since Controller.started: when the last entries were applied; see ExpiresIn
	appliedAt atomic.Int64
}

var _ raft.BatchingFSM = (*fsm)(nil)

// ApplyBatch implements raft.BatchingFSM.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	responses := make([]any, len(logs))
	for i, l := range logs {
		responses[i] = f.apply(l)
	}
	// one view for all entries that were committed together, before any of them is answered
	parts := f.machine.View().SplitSnapshots()
	f.appliedAt.Store(int64(time.Since(f.c.started)))
	f.machine.Publish()
	if v := f.machine.View(); v.NextExpiryBound() < f.c.awaitedExpiry.Load() || v.NextDeadlineBound() < f.c.awaitedDeadline.Load() {
		f.c.noteExpiry()
	}
	f.noteParts(parts)
	f.c.checkIdentity(f.machine.View())
	f.changed.fire()
	f.c.cfg.Activity.batches.Add(1)
	return responses
}

// Apply implements raft.FSM.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

func (f *fsm) apply(l *raft.Log) applyResponse {
	response := applyResponse{index: l.Index, term: l.Term, err: f.c.failed()}
	if response.err != nil {
		// after an entry that failed, later ones must not be applied, nor raise the applied index
		return response
	}
	switch l.Type {
	case raft.LogCommand:
	case raft.LogConfiguration:
		servers := raft.DecodeConfiguration(l.Data).Servers
		f.machine.Configure(l.Index, l.Term, voters(servers), withSuffrage(servers, raft.Nonvoter))
		return response
	default:
		f.machine.Advance(l.Index, l.Term)
		return response
	}
	response.results, response.err = f.machine.Step(l.Index, l.Term, l.Data)
	if response.err != nil {
		f.c.fail(fmt.Errorf("log entry %d cannot be applied (%w): a newer kvorum wrote it, or memory is damaged; start a version that knows it", l.Index, response.err))
	}
	return response
}

// Snapshot implements raft.FSM: O(1), the view is immutable.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.c.failed(); err != nil {
		return nil, err
	}
	return fsmSnapshot{f.c, f.machine.View()}, nil
}

// Restore implements raft.FSM. The state machine builds the new state aside before it replaces the
// old one (guard G6), and ignores a snapshot that is older than what it has applied (guard G5).
func (f *fsm) Restore(content io.ReadCloser) error {
	defer content.Close()
	f.c.stopwatch.noteEntries()
	f.c.restoring.Store(true)
	defer f.c.restoring.Store(false)
	before, parts := f.machine.View().Index(), f.machine.View().SplitSnapshots()
	// The snapshot has a later time than the last entry that was applied. Readers see it before
	// Restore returns, which may take long: so the count begins anew before and after.
	f.appliedAt.Store(int64(time.Since(f.c.started)))
	if err := f.machine.Restore(f.c.paceFirstSnapshot(content)); err != nil {
		return err
	}
	f.appliedAt.Store(int64(time.Since(f.c.started)))
	f.noteParts(parts)
	f.c.metrics.restores.Inc()
	f.c.restores.Add(1)
	f.c.noteSnapshot(f.machine.View().Index())
	f.c.log.Info("snapshot restored", "applied_before", before, "applied", f.machine.View().Index())
	f.c.checkIdentity(f.machine.View())
	f.changed.fire()
	return nil
}

type fsmSnapshot struct {
	c    *Controller
	view *store.View
}

// Persist implements raft.FSMSnapshot.
func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.view.WriteSnapshot(&pacedWriter{sink, pacer{s.c.fsm.isBusy, time.Now()}}); err != nil {
		_ = sink.Cancel() // the first error is the one to tell
		return err
	}
	if err := sink.Close(); err != nil {
		return err
	}
	s.c.snapshotAt.Store(int64(time.Since(s.c.started)))
	s.c.noteSnapshot(s.view.Index())
	return nil
}

// Release implements raft.FSMSnapshot.
func (fsmSnapshot) Release() {}

// broadcast wakes all goroutines that wait for a change.
type broadcast struct {
	mu      sync.Mutex
	waiting chan struct{}
}

// wait returns a channel that is closed at the next fire. Call it before looking at the state, then
// wait.
func (b *broadcast) wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting == nil {
		b.waiting = make(chan struct{})
	}
	return b.waiting
}

func (b *broadcast) fire() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting != nil {
		close(b.waiting)
		b.waiting = nil
	}
}

package controller

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/replica/internal/highwater"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// applyResponse is what raft's future carries back for one entry.
type applyResponse struct {
	results     []store.Result
	index, term uint64
	err         error
}

// fsm connects raft to the state machine. It implements raft.BatchingFSM so that it also receives
// configuration entries. These entries advance the applied index too, and a read may be waiting for
// that index. Raft calls the methods of that interface from a single goroutine.
type fsm struct {
	*env
	machine *store.StateMachine
	changed await.Broadcast // fires after each published view
	// appliedAt is when entries were last applied, in nanoseconds since env.started. See ExpiresIn.
	appliedAt atomic.Int64
	stopwatch stopwatch
	alarm     expiryAlarm
	snapshots snapshotMarks
	order     *raftguard.SnapshotOrder
	restores  atomic.Uint64 // successful calls of Restore
	restoring atomic.Bool   // Restore is under way
}

// ApplyBatch implements raft.BatchingFSM.
func (f *fsm) ApplyBatch(logs []*raft.Log) []any {
	responses := make([]any, len(logs))
	for i, l := range logs {
		responses[i] = f.apply(l)
	}
	// Publish one view for all entries of the batch, before any of their writes is answered.
	splits := f.machine.View().SplitSnapshots()
	f.appliedAt.Store(int64(time.Since(f.started)))
	f.machine.Publish()
	v := f.machine.View()
	if v.NextExpiryBound() < f.alarm.expiry.Load() || v.NextDeadlineBound() < f.alarm.deadline.Load() {
		f.alarm.due.Send()
	}
	f.noteSplits(splits)
	f.checkIdentity(f.machine.View())
	f.changed.Fire()
	f.cfg.Activity.batches.Add(1)
	return responses
}

// Apply implements raft.FSM.
func (f *fsm) Apply(l *raft.Log) any { return f.ApplyBatch([]*raft.Log{l})[0] }

func (f *fsm) apply(l *raft.Log) applyResponse {
	response := applyResponse{index: l.Index, term: l.Term, err: f.life.failed()}
	if response.err != nil {
		// Once an entry has failed, later entries must neither be applied nor advance the applied
		// index.
		return response
	}
	switch l.Type {
	case raft.LogCommand:
	case raft.LogConfiguration:
		servers := raft.DecodeConfiguration(l.Data).Servers
		f.machine.Configure(l.Index, l.Term, raftguard.Voters(servers), raftguard.WithSuffrage(servers, raft.Nonvoter))
		return response
	default:
		f.machine.Advance(l.Index, l.Term)
		return response
	}
	response.results, response.err = f.machine.Step(l.Index, l.Term, l.Data)
	if response.err != nil {
		f.life.fail(fmt.Errorf("log entry %d cannot be applied (%w): another version of kvorum wrote it, "+
			"or memory is damaged; start a version that knows it", l.Index, response.err))
	}
	return response
}

// Snapshot implements raft.FSM. It takes constant time, because a view is immutable and need not be
// copied.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.life.failed(); err != nil {
		return nil, err
	}
	return f.order.Guard(fsmSnapshot{&f.snapshots, f.isBusy, f.machine.View()}), nil
}

// Restore implements raft.FSM. The state machine builds the complete new state before it replaces
// the old state (guard G6, partial restore). It ignores a snapshot that is older than what it has
// applied (guard G5, late snapshot).
func (f *fsm) Restore(content io.ReadCloser) error {
	defer content.Close()
	f.stopwatch.noteEntries()
	f.restoring.Store(true)
	defer f.restoring.Store(false)
	before, splits := f.machine.View().Index(), f.machine.View().SplitSnapshots()
	// The snapshot's clock is ahead of the last applied entry, so the time since that entry must
	// not be added to it. Reset appliedAt both before and after the restore, because the restore
	// may take long and readers see the new state before it returns.
	f.appliedAt.Store(int64(time.Since(f.started)))
	if err := f.machine.Restore(f.paceFirstSnapshot(f.guard.Raft(), content)); err != nil {
		return err
	}
	f.appliedAt.Store(int64(time.Since(f.started)))
	f.noteSplits(splits)
	f.metrics.restores.Inc()
	f.restores.Add(1)
	f.snapshots.note(f.machine.View().Index(), f.machine.View().Bytes())
	f.log.Info("snapshot restored", "applied_before", before, "applied", f.machine.View().Index())
	f.checkIdentity(f.machine.View())
	f.changed.Fire()
	f.order.Restored()
	return nil
}

// AppliedIndex implements raftguard.StateMachine.
func (f *fsm) AppliedIndex() uint64 { return f.view().Index() }

// Restores implements raftguard.StateMachine.
func (f *fsm) Restores() (count uint64, isRunning bool) { return f.restores.Load(), f.restoring.Load() }

// CheckSnapshot implements raftguard.StateMachine.
func (f *fsm) CheckSnapshot(content io.Reader, lastIndex uint64) error {
	index, theirs, err := store.CheckSnapshot(f.paceFirstSnapshot(f.guard.Raft(), content))
	own, known := f.view().Identity()
	switch {
	case err != nil:
		return err
	case index < lastIndex: // a higher index is possible after raft was replaced (guard G8, stuck instance)
		return fmt.Errorf("the snapshot ends at entry %d, but its message says %d", index, lastIndex)
	case theirs != nil && (!f.isOwn(*theirs) || (known && own != *theirs)):
		return fmt.Errorf("the snapshot is of another shard: %+v", *theirs)
	}
	return nil
}

// checkIdentity fails the node if the shard's identity, which the first Init command in the log has
// fixed, differs from this replica's configuration.
func (f *fsm) checkIdentity(v *store.View) {
	id, ok := v.Identity()
	if !ok || f.isOwn(id) {
		return
	}
	f.life.fail(fmt.Errorf("this shard was made as shard %d of cluster %q, with %d shards and slot function %s, but "+
		"its node's record says shard %d of cluster %q, %d and %s: the data directory has parts of two clusters; %s",
		id.Shard, id.Cluster, id.ShardCount, id.SlotFunction, f.cfg.Shard, f.cfg.Cluster, f.cfg.ShardCount,
		f.cfg.SlotFunction, raftstore.DamageAdvice))
}

func (f *fsm) isOwn(id store.Identity) bool {
	return id.Cluster == f.cfg.Cluster && id.Shard == f.cfg.Shard && id.ShardCount == f.cfg.ShardCount &&
		id.SlotFunction == f.cfg.SlotFunction
}

func (f *fsm) view() *store.View { return f.machine.View() }

func (f *fsm) waitView(ctx context.Context, holds func(*store.View) bool) (*store.View, error) {
	if v := f.view(); holds(v) {
		return v, nil
	}
	for {
		changed := f.changed.Wait()
		if v := f.view(); holds(v) {
			return v, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-f.ctx.Done():
			return nil, errClosing
		}
	}
}

// sinceApplied is how long ago the last entry was applied.
func (f *fsm) sinceApplied() time.Duration {
	return time.Since(f.started) - time.Duration(f.appliedAt.Load())
}

// noteSplits calls Config.SplitsChanged if the split snapshots of the current view differ from
// before.
func (f *fsm) noteSplits(before []*store.SplitSnapshot) {
	after := f.machine.View().SplitSnapshots()
	same := len(before) == len(after) && (len(after) == 0 || &before[0] == &after[0])
	if !same && f.cfg.SplitsChanged != nil {
		f.cfg.SplitsChanged()
	}
}

type fsmSnapshot struct {
	marks  *snapshotMarks
	isBusy func() bool
	view   *store.View
}

// Persist implements raft.FSMSnapshot.
func (s fsmSnapshot) Persist(sink raft.SnapshotSink) error {
	if err := s.view.WriteSnapshot(&pacedWriter{sink, pacer{s.isBusy, time.Now()}}); err != nil {
		_ = sink.Cancel() // report the write error, not the error of Cancel
		return err
	}
	if err := sink.Close(); err != nil {
		return err
	}
	now := time.Now()
	s.marks.writtenAt.Store(&now)
	s.marks.note(s.view.Index(), s.view.Bytes())
	return nil
}

// Release implements raft.FSMSnapshot.
func (fsmSnapshot) Release() {}

// snapshotMarks is what diskUse and the metrics need to know about stored snapshots.
type snapshotMarks struct {
	index     highwater.Mark            // the last log index of the newest complete snapshot
	dataBytes atomic.Uint64             // the size of the data in that snapshot
	writtenAt atomic.Pointer[time.Time] // when this replica last took a snapshot of its own
	// freed is true if there may be disk space to free: a snapshot was stored, or old log entries
	// were deleted, since diskUse last freed space. It is also true at startup.
	freed atomic.Bool
}

// note remembers that a snapshot was stored.
func (m *snapshotMarks) note(index, dataBytes uint64) {
	if m.index.Raise(index); m.index.Load() == index {
		m.dataBytes.Store(dataBytes)
	}
	m.freed.Store(true)
}

// age returns the seconds since this replica last took a snapshot, or -1 if it has taken none since
// its start.
func (m *snapshotMarks) age() float64 {
	if at := m.writtenAt.Load(); at != nil {
		return time.Since(*at).Seconds()
	}
	return -1
}

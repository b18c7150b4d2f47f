package raftguard

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
)

// Supervisor starts the raft instance of a Handle, and replaces the instance when it is stuck. A
// Supervisor is not safe for concurrent use.
type Supervisor struct {
	cfg    *Config
	handle *Handle

	restoresChecked, restoresWarned uint64    // see restoredOverConflict
	missingEntriesSince             time.Time // see halfTruncated; zero if no entries are missing
	unrestoredSince                 time.Time // see snapshotUnrestored; zero if the newest snapshot is restored
}

// Start starts the first instance of h. To shut down, the caller must first stop calling Repair,
// and then close h.Instance().
func Start(h *Handle, cfg Config) (*Supervisor, error) {
	in, err := startInstance(h, &cfg)
	if err != nil {
		return nil, err
	}
	h.instance.Store(in)
	return &Supervisor{cfg: &cfg, handle: h}, nil
}

// Repair checks for states from which raft cannot recover, and ends them by starting a new raft
// instance on the same stores (guard G8, stuck instance). The state machine is kept. The new
// instance restores the newest snapshot, which has no effect if the state machine already contains
// it. Call Repair a few times a second while the disk is healthy.
func (s *Supervisor) Repair() {
	if in := s.handle.instance.Load(); in != nil && in.log.hasUnstoredMembers.Load() {
		s.replaceRaft("raft uses a change of members that it could not store", nil)
		return
	}
	if s.transferStuck() {
		// hashicorp/raft#696: if leadership is lost during a transfer, a flag stays set. When the
		// node is elected again it refuses all writes.
		s.replaceRaft("a leadership transfer does not end", nil)
		s.handle.transferring.since.Store(0)
		return
	}
	if s.halfTruncated() {
		// This case is a TODO in raft's appendEntries: raft has deleted entries that conflict with
		// the leader's log, and has then failed to store the leader's entries. It still believes
		// that it has the deleted entries, cannot find them, and refuses every message.
		s.replaceRaft("raft counts on log entries that are not there", nil)
		s.missingEntriesSince = time.Time{}
		return
	}
	if s.snapshotUnrestored() {
		// A snapshot from the leader was stored, but could not be read back right away. If the
		// leader's next snapshot has a lower index, raft deletes that snapshot as the older one,
		// and so never restores either of them. A new instance restores the newest snapshot.
		s.replaceRaft("raft does not use the newest snapshot", nil)
		s.unrestoredSince = time.Time{}
		return
	}
	if s.restoredOverConflict() {
		// hashicorp/raft#697: the log has an entry with the snapshot's last index, but with a
		// different term. The follower therefore refuses the next entries, gets the same snapshot
		// again, and so on forever. It is safe to delete the whole log: the entry conflicts with a
		// committed entry, so neither it nor any later entry was committed, and the snapshot covers
		// all earlier entries.
		s.replaceRaft("the log contradicts the snapshot that was installed", s.deleteConflictingLog)
	}
}

// transferStuck reports whether this replica is the leader and has refused all writes for three
// election timeouts because of a leadership transfer. Normally raft ends a transfer within one
// election timeout. A successful transfer also causes refusals, but afterwards this replica is no
// longer the leader. A leader that is stuck from the start of its term is detected even without
// client writes, because raft refuses the entry that starts the term.
func (s *Supervisor) transferStuck() bool {
	r := s.handle.Raft()
	if r == nil || r.State() != raft.Leader {
		s.handle.transferring.since.Store(0)
		return false
	}
	since, now := s.handle.transferring.since.Load(), int64(time.Since(s.handle.started))
	timeout := int64(s.cfg.Raft.ElectionTimeout)
	return since != 0 && now-since > 3*timeout && now-s.handle.transferring.last.Load() < timeout
}

// halfTruncated reports whether raft's last index has been beyond the end of the log for longer
// than a normal truncation can take.
func (s *Supervisor) halfTruncated() bool {
	r := s.handle.Raft()
	if r == nil {
		return false
	}
	believed := r.LastIndex() // read this first: raft advances its last index only after the entry is stored or pending
	stored, err := s.handle.Instance().log.LastIndex()
	if err != nil || stored >= believed || s.endsWithSnapshot(r, believed) {
		s.missingEntriesSince = time.Time{}
		return false
	}
	if s.missingEntriesSince.IsZero() {
		s.missingEntriesSince = time.Now()
	}
	return time.Since(s.missingEntriesSince) > 2*s.cfg.DiskStallTimeout
}

// snapshotUnrestored reports whether a readable snapshot has been ahead of raft's applied index for
// so long that raft should have begun to restore it.
func (s *Supervisor) snapshotUnrestored() bool {
	r := s.handle.Raft()
	if r == nil {
		s.unrestoredSince = time.Time{}
		return false
	}
	known := r.AppliedIndex()
	_, isRestoring := s.cfg.FSM.Restores()
	if s.cfg.Stores.Snapshots.Begun() <= known || isRestoring || !s.cfg.Stores.Snapshots.Covers(known+1) {
		s.unrestoredSince = time.Time{}
		return false
	}
	if s.unrestoredSince.IsZero() {
		s.unrestoredSince = time.Now()
	}
	return time.Since(s.unrestoredSince) > 2*s.cfg.DiskStallTimeout
}

// endsWithSnapshot reports whether raft's last index comes from the newest snapshot rather than
// from the log. It also returns true if the snapshots cannot be read, so that raft is not replaced
// on a guess.
func (s *Supervisor) endsWithSnapshot(r *raft.Raft, last uint64) bool {
	newest, _, err := s.cfg.Stores.Snapshots.Newest()
	if err == nil && newest == last {
		// If raft believes that its log ends at the same index as the snapshot, it uses the log
		// entry's term, so the entry must exist.
		return r.Stats()["last_log_index"] != strconv.FormatUint(last, 10)
	}
	return err != nil || newest > last
}

// restoredOverConflict runs snapshotConflict once after each restore. If the comparison fails with
// an error, the next call repeats it. Waiting for another restore would not work, because a
// snapshot that arrives a second time is not restored again.
func (s *Supervisor) restoredOverConflict() bool {
	restores, _ := s.cfg.FSM.Restores()
	if restores == s.restoresChecked {
		return false
	}
	if in := s.handle.Instance(); in != nil && in.transport.early.lastPending() != 0 {
		return false // the entry that contradicts the snapshot may not be stored yet (R6)
	}
	conflict, err := s.snapshotConflict()
	if err == nil {
		s.restoresChecked = restores
	} else if restores != s.restoresWarned {
		s.restoresWarned = restores
		s.cfg.Logger.Warn("log could not be compared with the newest snapshot", "error", err)
	}
	return conflict
}

// snapshotConflict reports whether the log has an entry with the last index of the newest snapshot,
// but with a different term.
func (s *Supervisor) snapshotConflict() (bool, error) {
	index, term, err := s.cfg.Stores.Snapshots.Newest()
	if err != nil || index == 0 {
		return false, err
	}
	var entry raft.Log
	switch err := s.cfg.Stores.Log.GetLog(index, &entry); {
	case err == raft.ErrLogNotFound:
		return false, nil
	case err != nil:
		return false, err
	}
	return entry.Term != term, nil
}

// deleteConflictingLog deletes the whole log if it conflicts with the newest snapshot. It checks
// for the conflict again, because a leader may have replaced the entries before raft stopped.
func (s *Supervisor) deleteConflictingLog() error {
	if conflict, err := s.snapshotConflict(); !conflict {
		return err
	}
	first, err := s.cfg.Stores.Log.FirstIndex()
	if err != nil {
		return err
	}
	last, err := s.cfg.Stores.Log.LastIndex()
	if err != nil || last == 0 {
		return err
	}
	return s.cfg.Stores.Log.DeleteRange(first, last)
}

// replaceRaft stops the raft instance, calls fix to repair the stores if fix is not nil, and starts
// a new instance.
func (s *Supervisor) replaceRaft(reason string, fix func() error) {
	s.cfg.Logger.Warn("replacing the raft instance", "reason", reason)
	s.cfg.Repairs.Inc()
	old := s.handle.instance.Swap(nil)
	err := s.closeOld(old)
	if err != nil && s.handle.ctx.Err() != nil {
		// the replica is closing; put the instance back so that the controller's Close waits for it
		s.handle.instance.Store(old)
		return
	}
	if err == nil && fix != nil {
		err = fix()
	}
	var in *Instance
	if err == nil {
		in, err = startInstance(s.handle, s.cfg)
	}
	if err != nil {
		s.cfg.Fail(fmt.Errorf("raft could not be replaced (%s): %w; restart the node", reason, err))
		return
	}
	s.handle.instance.Store(in)
}

// closeTimeout is how long raft may take to stop while the disk is healthy.
const closeTimeout = 10 * time.Second

// closeOld closes an instance that is being replaced. Raft cannot stop while it waits for the disk,
// so the time during which the disk hangs or fails does not count towards the timeout.
func (s *Supervisor) closeOld(old *Instance) error {
	for {
		wasHealthy := s.cfg.Disk.State() == raftstore.DiskOK
		ctx, cancel := context.WithTimeout(s.handle.ctx, closeTimeout)
		err := old.Close(ctx)
		hasTimedOut := err != nil && ctx.Err() != nil && s.handle.ctx.Err() == nil
		cancel()
		if !hasTimedOut || (wasHealthy && s.cfg.Disk.State() == raftstore.DiskOK) {
			return err
		}
		s.cfg.Disk.Probe(0) // the goroutine that usually probes a failed disk is the caller of Repair
	}
}

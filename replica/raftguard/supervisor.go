package raftguard

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
)

// Supervisor starts the raft instance of a Handle, and replaces it when it is stuck. One goroutine
// uses it.
type Supervisor struct {
	cfg    *Config
	handle *Handle

	restoresChecked, restoresWarned uint64    // see restoredOverConflict
	missingEntriesSince             time.Time // see halfTruncated; zero: none are missing
	unrestoredSince                 time.Time // see snapshotUnrestored; zero: all are restored
}

// Start starts the first instance of h. In the end the caller stops calling Repair, and then closes
// h.Instance().
func Start(h *Handle, cfg Config) (*Supervisor, error) {
	in, err := startInstance(h, &cfg)
	if err != nil {
		return nil, err
	}
	h.instance.Store(in)
	return &Supervisor{cfg: &cfg, handle: h}, nil
}

// Repair ends states that raft does not leave by itself, by replacing the raft instance on the same
// stores (guard G8, stuck instance). The state machine stays as it is: raft restores a snapshot
// that the state machine already contains, which changes nothing. Call it a few times a second
// while the disk is ok.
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
		// A TODO in raft's appendEntries: it removed entries that contradict the leader's and then
		// could not store the leader's. It still counts on the removed entries, does not find them,
		// and refuses every message.
		s.replaceRaft("raft counts on log entries that are not there", nil)
		s.missingEntriesSince = time.Time{}
		return
	}
	if s.snapshotUnrestored() {
		// A snapshot from the leader was stored but could not be read at once. If the next one ends
		// earlier, raft deletes it as the older one, and can never restore it. A new instance
		// restores the newest.
		s.replaceRaft("raft does not use the newest snapshot", nil)
		s.unrestoredSince = time.Time{}
		return
	}
	if s.restoredOverConflict() {
		// hashicorp/raft#697: the log has the snapshot's last entry with another term. So the
		// follower refuses the next entries, gets the same snapshot, and so on. That log entry
		// contradicts a committed one, so neither it nor any entry after it was committed. All
		// entries before it are in the snapshot.
		s.replaceRaft("the log contradicts the snapshot that was installed", s.deleteConflictingLog)
	}
}

// transferStuck reports whether this node leads and has refused all writes for three election
// timeouts because of a transfer. Raft ends a transfer itself within one. A transfer that succeeds
// leaves refusals behind, too, but then this node does not lead. A leader that is stuck from the
// start of its term shows it by its first entry.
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

// halfTruncated reports whether raft counts on entries that are not in the log, for longer than a
// truncation may take.
func (s *Supervisor) halfTruncated() bool {
	r := s.handle.Raft()
	if r == nil {
		return false
	}
	believed := r.LastIndex() // read first: an entry is stored or pending before raft believes in it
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

// snapshotUnrestored reports whether a readable snapshot is ahead of what raft knows, for longer
// than it takes to begin restoring it.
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

// endsWithSnapshot reports whether raft has its last index from the newest snapshot, and not from
// the log. If the snapshot can not be read, the answer is yes.
func (s *Supervisor) endsWithSnapshot(r *raft.Raft, last uint64) bool {
	newest, _, err := s.cfg.Stores.Snapshots.Newest()
	if err == nil && newest == last {
		// If log and snapshot end at the same index, raft takes the term of the log's entry.
		return r.Stats()["last_log_index"] != strconv.FormatUint(last, 10)
	}
	return err != nil || newest > last
}

// restoredOverConflict is snapshotConflict, once after each restore. After an error the next call
// tries again: a snapshot that comes a second time is not restored.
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

// snapshotConflict reports whether the log has the newest snapshot's last entry with another term.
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

// deleteConflictingLog compares again: until raft stopped, a leader may have replaced the entries.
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

// replaceRaft stops the raft instance, runs fix on the stores unless it is nil, and starts a new
// instance.
func (s *Supervisor) replaceRaft(reason string, fix func() error) {
	s.cfg.Logger.Warn("replacing the raft instance", "reason", reason)
	s.cfg.Repairs.Inc()
	old := s.handle.instance.Swap(nil)
	ctx, cancel := context.WithTimeout(s.handle.ctx, 10*time.Second)
	defer cancel()
	err := old.Close(ctx)
	if err != nil && s.handle.ctx.Err() != nil {
		s.handle.instance.Store(old) // closing: Close waits for it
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

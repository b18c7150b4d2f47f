package store

import "bytes"

// A restore brings rows back with their original revisions, in two steps. First it prepares the
// shards: each shard must be empty, and raises its revision counter to Command.BaseRevision, which
// is above all revisions in the backup. Then it stores the rows. A shard accepts restored rows only
// until its first ordinary write. This guarantees that:
//   - a shard that accepts rows was empty when it was prepared, and nobody else has written to it;
//   - a delayed copy of a restore command cannot bring back a key that was deleted since.

// restoreState is the last restore for which a shard was prepared.
type restoreState struct {
	from   Revision // the restore's Command.BaseRevision, or 0 if the shard was never prepared
	isOpen bool     // true until the first ordinary write after the preparation
}

// RestoreStep relates the attempts to restore one backup: their base revisions
// (Command.BaseRevision) differ by a multiple of RestoreStep, so the remainder identifies the
// backup.
const RestoreStep = 1 << 20

// Continues reports whether a restore with base revision r may keep the rows stored by a restore
// with base revision earlier, which is the case if both are for the same backup. r may be higher
// than earlier, because another cluster may have issued more revisions in between.
func (r Revision) Continues(earlier Revision) bool {
	return earlier > 0 && r >= earlier && (r-earlier)%RestoreStep == 0
}

// mayPrepare reports whether a restore with base revision at may begin or continue in this shard. A
// restore cannot continue after a client's write, even if the shard has become empty again.
func (r *revisions) mayPrepare(at Revision, content totals) bool {
	if at.Continues(r.restore.from) {
		return r.restore.isOpen
	}
	return r.revision < at && content.keys == 0 && content.locks == 0
}

func (m *StateMachine) prepareRestore(at Revision) Result {
	st := m.state
	if !st.mayPrepare(at, st.totals) {
		return Result{Code: RestoreConflict, Epoch: st.epoch}
	}
	st.restore, st.revision = restoreState{from: at, isOpen: true}, max(st.revision, at)
	return Result{Code: OK, Epoch: st.epoch}
}

// restoring returns the result code that a CommandRestore would have in slot s: Created if it would
// store the row, OK if the same row already exists, and otherwise RestoreConflict.
func (c *Command) restoring(restore restoreState, s *slotContent) Code {
	if !restore.isOpen || restore.from != c.BaseRevision || c.Revision == 0 || c.Revision > c.BaseRevision {
		return RestoreConflict
	}
	current := s.rows.get(c.Key)
	switch {
	case current == nil:
		return Created
	case current.revision() == c.Revision && bytes.Equal(current.value(), c.Value):
		return OK
	}
	return RestoreConflict
}

func (m *StateMachine) restore(c *Command, r *Result) {
	s := m.touch(r.Slot)
	if r.Code = c.restoring(m.state.restore, s); r.Code == RestoreConflict {
		return
	}
	r.Revision = c.Revision
	if r.Code == Created {
		location := s.rows.locate(c.Key)
		*location = newRow(c.Key, c.Value, c.Revision, c.Revision, m.clock, m.state.expiryFor(c))
		m.state.add(s, *location)
		s.removals = removals{since: m.state.countChange()}
		m.recordChange(Change{Kind: Stored, Slot: r.Slot, row: *location})
	}
}

// dryRunRestore is DryRun for a restore command whose key is this shard's.
func (c *Command) dryRunRestore(restore restoreState, s *slotContent, r Result) (Result, bool) {
	if r.Code = c.restoring(restore, s); r.Code == OK {
		r.Revision = c.Revision
	}
	return r, r.Code != Created
}

// dryRunPreparation is DryRun for CommandPrepareRestore.
func (v *View) dryRunPreparation(at Revision) (Result, bool) {
	switch {
	case v.identity == nil:
		return Result{Code: Uninitialised}, true
	case !v.mayPrepare(at, v.totals):
		return Result{Code: RestoreConflict, Epoch: v.epoch}, true
	}
	return Result{Code: OK, Epoch: v.epoch}, v.restore.from == at
}

// RestoreRevision returns the Command.BaseRevision of the restore whose rows this shard currently
// accepts, or 0 if it accepts none.
func (v *View) RestoreRevision() Revision {
	if !v.restore.isOpen {
		return 0
	}
	return v.restore.from
}

package store

import "bytes"

// A restore brings rows back with the revisions that they had. First it prepares the shards: each
// empty one counts its revisions from Command.BaseRevision on, which is above all revisions in the
// archive. Then it stores the rows. A shard takes them until the first ordinary write, so that
//   - a shard that takes rows was empty when it was prepared, and nobody else has written to it;
//   - a copy of a restore command that comes late can't bring back a key that was deleted since.

// restoreState is the last restore for which a shard was prepared.
type restoreState struct {
	from   Revision // its Command.BaseRevision; 0: there was none
	isOpen bool     // no client has written since
}

// RestoreStep divides the difference between two Command.BaseRevision for the same backup.
const RestoreStep = 1 << 20

// Continues reports whether a restore that counts from r may go on with the rows of one that
// counted from earlier. r may be higher, as another cluster may have been in use in between.
func (r Revision) Continues(earlier Revision) bool {
	return earlier > 0 && r >= earlier && (r-earlier)%RestoreStep == 0
}

// mayPrepare reports whether a restore that counts from at on may begin in a shard, or go on. It
// cannot go on after the write of a client, even if the shard is empty again.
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

// restoring is what a restore command comes to in its slot: Created, or, if it changes nothing, OK
// (the row is there already) or RestoreConflict.
func (c *Command) restoring(restore restoreState, s *slotContent) Code {
	if !restore.isOpen || restore.from != c.BaseRevision || c.Revision == 0 || c.Revision > c.BaseRevision {
		return RestoreConflict
	}
	present := s.rows.get(c.Key)
	switch {
	case present == nil:
		return Created
	case present.revision() == c.Revision && bytes.Equal(present.value(), c.Value):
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
		place := s.rows.locate(c.Key)
		*place = newRow(c.Key, c.Value, c.Revision, c.Revision, m.clock, m.state.expiryFor(c))
		m.state.add(s, *place)
		s.removals = removals{since: m.state.countChange()}
		m.recordChange(Change{Kind: Stored, Slot: r.Slot, row: *place})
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

// RestoreRevision is the Command.BaseRevision for which this shard takes rows; 0 if it takes none.
func (v *View) RestoreRevision() Revision {
	if !v.restore.isOpen {
		return 0
	}
	return v.restore.from
}

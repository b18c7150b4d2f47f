package store

import "bytes"

// A restore brings rows back with the revisions that they had. First it prepares the slots: each
// empty one counts its revisions from Command.SlotRevision on, which is above all revisions in the
// archive. Then it stores the rows. A slot takes them until the first ordinary write, so that
//   - a slot that takes rows was empty when it was prepared, and nobody else has written to it;
//   - a copy of a restore command that comes late can't bring back a key that was deleted since.

// countWrite gives an ordinary write the next revision. It ends a restore, and then leaves out one
// revision: restored rows do not count, so that somebody who watches the slot must notice that
// there may be more changes than revisions.
func (s *slotContent) countWrite() {
	s.revision++
	if s.restoring > 0 {
		s.revision++
		s.restoring = 0
	}
}

// RestoreStep divides the difference between two Command.SlotRevision for the same backup.
const RestoreStep = 1 << 20

// Continues reports whether a restore that counts from r may go on with the rows of one that
// counted from earlier. r may be higher, as another cluster may have been in use in between.
func (r Revision) Continues(earlier Revision) bool {
	return earlier > 0 && r >= earlier && (r-earlier)%RestoreStep == 0
}

// restoreStart returns the revision of the restore that at continues in a shard, or else at. A slot
// that a client has written to since is above it, even if it is empty again.
func restoreStart(at Revision, slot func(Slot) *slotContent) Revision {
	for s := range SlotCount {
		if content := slot(Slot(s)); content.ownership.Owned && at.Continues(content.restoring) {
			return content.restoring
		}
	}
	return at
}

// mayPrepare reports whether a restore that counts from at on may begin in the slot, or go on.
// start is its restoreStart.
func (s *slotContent) mayPrepare(at, start Revision) bool {
	return at.Continues(s.restoring) || s.revision < start && s.rows.Len() == 0 && s.locks.Len() == 0
}

// prepareRestore prepares all slots of this shard, or none.
func (m *StateMachine) prepareRestore(at Revision) Result {
	r := Result{Code: OK, Epoch: m.state.epoch}
	start := restoreStart(at, func(s Slot) *slotContent { return &m.state.slots[s] })
	for s := range m.state.slots {
		if slot := &m.state.slots[s]; slot.ownership.Owned && !slot.mayPrepare(at, start) {
			r.Code, r.Slot = RestoreConflict, Slot(s)
			return r
		}
	}
	for s := range m.state.slots {
		if m.state.slots[s].ownership.Owned {
			slot := m.touch(Slot(s))
			slot.restoring, slot.revision = at, max(slot.revision, at) // rows may have expired since
			slot.forgetRemovals()
		}
	}
	return r
}

// restoring is what a restore command comes to in this slot: Created, or, if it changes nothing, OK
// (the row is there already) or RestoreConflict.
func (c *Command) restoring(s *slotContent) Code {
	if s.restoring != c.SlotRevision || c.Revision == 0 || c.Revision > c.SlotRevision {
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
	if r.Code = c.restoring(s); r.Code == RestoreConflict {
		return
	}
	r.Revision = c.Revision
	if r.Code == Created {
		place := s.rows.locate(c.Key)
		*place = newRow(c.Key, c.Value, c.Revision, c.Revision, m.clock, m.state.expiryFor(c))
		m.state.add(s, *place)
		s.forgetRemovals()
		m.recordChange(Change{Kind: Stored, Slot: r.Slot, Revision: c.Revision, row: *place})
	}
}

// dryRunRestore is DryRun for a restore command whose slot is this shard's.
func (c *Command) dryRunRestore(s *slotContent, r Result) (Result, bool) {
	if r.Code = c.restoring(s); r.Code == OK {
		r.Revision = c.Revision
	}
	return r, r.Code != Created
}

// dryRunPreparation is DryRun for CommandPrepareRestore.
func (v *View) dryRunPreparation(at Revision) (Result, bool) {
	if v.identity == nil {
		return Result{Code: Uninitialised}, true
	}
	r, changes := Result{Code: OK, Epoch: v.epoch}, false
	start := restoreStart(at, v.slot)
	for s := range SlotCount {
		slot := v.slot(Slot(s))
		if !slot.ownership.Owned {
			continue
		}
		if !slot.mayPrepare(at, start) {
			r.Code, r.Slot = RestoreConflict, Slot(s)
			return r, true
		}
		changes = changes || slot.restoring != at
	}
	return r, !changes
}

// HighestRevision is the highest revision that any slot of this shard has given out.
func (v *View) HighestRevision() (highest Revision) {
	for s := range SlotCount {
		highest = max(highest, v.slot(Slot(s)).revision)
	}
	return highest
}

// RestoreRevision is the Command.SlotRevision for which all slots of this shard take rows; 0 if one
// takes none.
func (v *View) RestoreRevision() (at Revision) {
	for s := range v.Slots().All() {
		if at = v.slot(s).restoring; at == 0 {
			break
		}
	}
	return at
}

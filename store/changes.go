package store

import (
	"slices"
	"sync/atomic"
)

// ChangeKind says what happened to a row.
type ChangeKind uint8

const (
	Stored  ChangeKind = iota // created, replaced, incremented, or its expiry was changed
	Removed                   // by a delete
	Expired
)

// Change is one change of a row. Each change of a slot has the next revision, except that restored
// rows keep theirs.
type Change struct {
	Kind     ChangeKind
	Slot     Slot
	Revision Revision

	row    row // as it is now, or as it was if it was removed
	before row // nil: it was absent
	// row, if it was removed, and before have no value: see changeLog.record
	lacksOldValue bool
	// see RestoredRows
	restoring bool
	slotRows  uint32
}

// RestoredRows returns Position.Restored of the slot after this change. It reports false if no
// restore may store rows in the slot then.
func (c *Change) RestoredRows() (uint64, bool) { return uint64(c.slotRows), c.restoring }

// isRestoredRow relies on countWrite: any other write of a row ends the restore.
func (c *Change) isRestoredRow() bool { return c.restoring && c.Kind == Stored }

// Key returns the key. It is read only.
func (c *Change) Key() []byte { return c.row.key() }

// Row returns the row as it was after the change. It reports false if the row was removed.
func (c *Change) Row() (Row, bool) {
	if c.Kind != Stored {
		return Row{}, false
	}
	return c.row.public(), true
}

// Before returns the row as it was before the change. It reports false if the key was absent.
func (c *Change) Before() (Row, bool) {
	if c.before == nil {
		return Row{}, false
	}
	return c.before.public(), true
}

// LacksOldValue reports whether the row that Before returns has lost its value, to save memory.
func (c *Change) LacksOldValue() bool { return c.lacksOldValue }

func (c *Change) dropOldValue() {
	old := c.before
	c.before, c.lacksOldValue = newRow(old.key(), nil, old.revision(), old.created(), old.modified(), old.expires()), true
	if c.Kind != Stored {
		c.row = c.before
	}
}

// Bytes is what the change counts against the limit of StateMachine.KeepChanges.
func (c *Change) Bytes() uint64 {
	if c.Kind != Stored { // both are the same row
		return changeOverhead + uint64(len(c.row))
	}
	return changeOverhead + uint64(len(c.row)+len(c.before))
}

const changeOverhead = 96

// changeLog keeps the latest changes in memory, for those who watch keys. It is no part of the
// state: replicas may keep different numbers of changes, and snapshots have none. It is a list of
// blocks, from the newest to the oldest. Views read it while the state machine adds to it.
type changeLog struct {
	newest *changeBlock
	before changeEnd      // of another state machine: see NewFromSplitSnapshot
	blocks []*changeBlock // all, the oldest first
	limit  uint64         // bytes; the newest block stays in any case
	kept   uint64         // bytes of all blocks
	views  uint64         // how many were published
}

const (
	// A block is full with so many changes or bytes. Blocks are dropped as a whole.
	changeBlockSize  = 128
	changeBlockBytes = 256 << 10
	// The changes of the last two views may take so many times the limit. Otherwise one large entry
	// would end all watches, as none could have passed on its changes yet.
	recentChangesFactor = 4
)

type changeBlock struct {
	changes [changeBlockSize]Change
	count   int // of changes; only the state machine reads and writes it
	bytes   uint64
	view    uint64 // changeLog.views at its last change
	// The block before, of which the first olderCount changes count; nil: there was none (isFirst),
	// or it was dropped.
	older      atomic.Pointer[changeBlock]
	olderCount int
	isFirst    bool
}

// KeepChanges sets how many bytes of changes the state machine keeps at most, see
// View.ChangesSince. Call it before the first entry is applied.
func (m *StateMachine) KeepChanges(bytes uint64) { m.changes.limit = bytes }

// recordChange keeps a change that was just made.
func (m *StateMachine) recordChange(c Change) {
	if s := &m.state.slots[c.Slot]; s.restoring > 0 {
		c.restoring, c.slotRows = true, uint32(s.rows.Len())
	}
	m.changes.record(c)
}

// record adds a change. One entry can remove or replace a thousand large values. When half of the
// memory for recent changes is used, old values are left out: otherwise changes would be dropped,
// and watches of other keys would end, too.
func (l *changeLog) record(c Change) {
	if c.before != nil && l.kept > 2*changeBlockBytes && l.kept/(recentChangesFactor/2) > l.limit && len(c.before.value()) > changeOverhead {
		c.dropOldValue()
	}
	if l.newest == nil || l.newest.count == changeBlockSize || l.newest.bytes >= changeBlockBytes {
		l.begin()
	}
	b := l.newest
	b.changes[b.count] = c
	b.count++
	b.bytes += c.Bytes()
	b.view = l.views
	l.kept += c.Bytes()
	for len(l.blocks) > 1 && l.mustDrop(l.blocks[0]) {
		l.blocks[1].older.Store(nil)
		l.kept -= l.blocks[0].bytes
		l.blocks[0] = nil
		l.blocks = l.blocks[1:]
	}
}

func (l *changeLog) mustDrop(oldest *changeBlock) bool {
	isRecent := oldest.view+2 > l.views
	return l.kept > l.limit && (!isRecent || l.kept/recentChangesFactor > l.limit)
}

// begin adds a block.
func (l *changeLog) begin() {
	b, before := new(changeBlock), l.end()
	b.older.Store(before.block)
	b.olderCount, b.isFirst = before.count, before.block == nil
	l.newest, l.before = b, changeEnd{}
	l.blocks = append(l.blocks, b)
}

// end returns the position after the newest change.
func (l *changeLog) end() changeEnd {
	if l.newest == nil {
		return l.before
	}
	return changeEnd{l.newest, l.newest.count}
}

// changeEnd is a place in the list of changes: after the first count changes of a block.
type changeEnd struct {
	block *changeBlock
	count int
}

// backwards is an iterator over the changes before this place, the newest first, with the place
// before each.
func (e changeEnd) backwards(yield func(changeEnd, *Change) bool) {
	for e.block != nil {
		for e.count > 0 {
			e.count--
			if !yield(e, &e.block.changes[e.count]) {
				return
			}
		}
		e = changeEnd{e.block.older.Load(), e.block.olderCount}
	}
}

// Position says which changes of some slots somebody has seen: those up to these revisions. It is
// large: pass pointers, or the stacks of thousands of watchers become large, too.
type Position struct {
	Slots     SlotSet             `json:"slots"`
	Revisions [SlotCount]Revision `json:"revisions"`
	// Restored is for slots into which a restore may still store rows: how many rows they had.
	// Restored rows have old revisions.
	Restored map[Slot]uint64 `json:"restored,omitempty"`
}

// Note takes a change into account that was seen after this position. It counts only the
// restored rows that were seen: call SetRestored afterwards, if Change.RestoredRows is known.
func (p *Position) Note(slot Slot, revision Revision) {
	if revision > p.Revisions[slot] {
		p.Revisions[slot] = revision
		delete(p.Restored, slot)
	} else if _, restoring := p.Restored[slot]; restoring {
		p.Restored[slot]++
	}
}

// SetRestored sets Restored of a slot.
func (p *Position) SetRestored(slot Slot, rows uint64) {
	if p.Restored == nil {
		p.Restored = map[Slot]uint64{}
	}
	p.Restored[slot] = rows
}

// Learn takes over where another position is, in these slots.
func (p *Position) Learn(from *Position, slots SlotSet) {
	for s := range from.Slots.All() {
		if slots.Has(s) {
			p.Slots.Add(s)
			p.Revisions[s] = from.Revisions[s]
			delete(p.Restored, s)
			if rows, restoring := from.Restored[s]; restoring {
				p.SetRestored(s, rows)
			}
		}
	}
}

// Position returns the position after the newest change, for the given slots that this shard owns.
func (v *View) Position(slots SlotSet) *Position {
	p := new(Position)
	for s := range slots.All() {
		if slot := v.slot(s); slot.ownership.Owned {
			p.Slots.Add(s)
			p.Revisions[s] = slot.revision
			if slot.restoring > 0 {
				p.SetRestored(s, uint64(slot.rows.Len()))
			}
		}
	}
	return p
}

// ChangesSince returns all changes after a position in some slots, in their order. It reports false
// if the state machine does not keep all of them, does not own one of the slots, or has not seen
// the position.
func (v *View) ChangesSince(p *Position, slots SlotSet) ([]*Change, bool) {
	bySlot := map[Slot]*distance{}
	for s := range slots.All() {
		d, known := v.slot(s).distanceFrom(p, s)
		if !known {
			return nil, false
		}
		if !d.isZero() {
			bySlot[s] = new(d)
		}
	}
	var found []*Change
	for _, c := range v.changes.backwards {
		if len(bySlot) == 0 {
			break
		}
		d := bySlot[c.Slot]
		if d == nil {
			continue
		}
		if !d.undo(c, p.Revisions[c.Slot]) {
			return nil, false
		}
		if found = append(found, c); d.isZero() {
			delete(bySlot, c.Slot)
		}
	}
	if len(bySlot) > 0 {
		return nil, false
	}
	slices.Reverse(found)
	return found, true
}

// distance is how far a slot is ahead of a position. Restored rows do not raise the revision, so
// during a restore only revision and number of rows together identify a position.
type distance struct {
	writes       uint64 // changes that have raised the revision
	rows         int64  // more than at the position; counts only if wasRestoring
	wasRestoring bool
}

func (d *distance) isZero() bool { return d.writes == 0 && (!d.wasRestoring || d.rows == 0) }

// distanceFrom reports false if the slot cannot have been at the position.
func (s *slotContent) distanceFrom(p *Position, slot Slot) (d distance, known bool) {
	rows, wasRestoring := p.Restored[slot]
	revision := p.Revisions[slot]
	if !s.ownership.Owned || s.revision < revision || s.restoring > 0 && !wasRestoring {
		return d, false
	}
	d = distance{uint64(s.revision - revision), int64(s.rows.Len()) - int64(rows), wasRestoring}
	if wasRestoring && s.restoring == 0 {
		if d.writes < 2 {
			return d, false
		}
		d.writes-- // countWrite has left out a revision
	}
	return d, true
}

// undo goes back by one change. It reports false if the change cannot have come after the position,
// which has this revision.
func (d *distance) undo(c *Change, revision Revision) bool {
	if c.Kind != Stored {
		d.rows++
	} else if c.before == nil {
		d.rows--
	}
	if c.isRestoredRow() {
		return d.wasRestoring
	}
	d.writes--
	return c.Revision > revision
}

// ChangesAfter returns all changes between an older view of the same state machine and this one. It
// reports false if the state machine does not keep all of them, or has restored a snapshot in
// between.
func (v *View) ChangesAfter(older *View) ([]*Change, bool) {
	if v.restores != older.restores || v.changes == older.changes {
		return nil, v.restores == older.restores
	}
	var found []*Change
	for at, c := range v.changes.backwards {
		if found = append(found, c); at == older.changes || at.count == 0 && at.block.precededBy(older.changes) {
			slices.Reverse(found)
			return found, true
		}
	}
	return nil, false
}

// precededBy reports whether the changes before this block end at e.
func (b *changeBlock) precededBy(e changeEnd) bool {
	if e.block == nil {
		return b.isFirst
	}
	return b.older.Load() == e.block && b.olderCount == e.count
}

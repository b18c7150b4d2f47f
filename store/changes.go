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
}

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

func (c *Change) bytes() uint64 {
	if c.Kind != Stored { // both are the same row
		return changeOverhead + uint64(len(c.row))
	}
	return changeOverhead + uint64(len(c.row)+len(c.before))
}

const changeOverhead = 96

// changeLog keeps the latest changes in memory, for those who watch keys. It is no part of the
// state: replicas may keep different numbers of changes, and snapshots have none. It is a list of
// blocks, from the newest to the oldest. Views read it while the machine adds to it.
type changeLog struct {
	newest *changeBlock
	before changeEnd      // of another machine: see NewMachineFromPart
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
	count   int // of changes; only the machine reads and writes it
	bytes   uint64
	view    uint64 // changeLog.views at its last change
	// The block before, of which the first olderCount changes count; nil: there was none (isFirst),
	// or it was dropped.
	older      atomic.Pointer[changeBlock]
	olderCount int
	isFirst    bool
}

// KeepChanges sets how many bytes of changes the machine keeps at most, see View.ChangesSince. Call
// it before the first entry is applied.
func (m *Machine) KeepChanges(bytes uint64) { m.changes.limit = bytes }

// record adds a change. One entry can remove or replace a thousand large values. When half of the
// room for recent changes is used, old values are left out: otherwise changes would be dropped, and
// watches of other keys would end, too.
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
	b.bytes += c.bytes()
	b.view = l.views
	l.kept += c.bytes()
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

// Note takes a change into account that was seen after this position.
func (p *Position) Note(slot Slot, revision Revision) {
	if revision > p.Revisions[slot] {
		p.Revisions[slot] = revision
		delete(p.Restored, slot)
	} else if _, restoring := p.Restored[slot]; restoring {
		p.Restored[slot]++
	}
}

func (p *Position) setRestored(slot Slot, rows uint64) {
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
				p.setRestored(s, rows)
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
				p.setRestored(s, uint64(slot.rows.Len()))
			}
		}
	}
	return p
}

// ChangesSince returns all changes after a position in some slots, in their order. It reports false
// if the machine does not keep all of them, does not own one of the slots, or has not seen the
// position.
func (v *View) ChangesSince(p *Position, slots SlotSet) ([]*Change, bool) {
	var bySlot [SlotCount]uint64
	missing := uint64(0)
	for s := range slots.All() {
		n, known := v.slot(s).changesSince(p, s)
		if !known {
			return nil, false
		}
		bySlot[s] = n
		missing += n
	}
	if missing == 0 {
		return nil, true
	}
	var found []*Change
	for _, c := range v.changes.backwards {
		if bySlot[c.Slot] > 0 {
			bySlot[c.Slot]--
			if found = append(found, c); uint64(len(found)) == missing {
				slices.Reverse(found)
				return found, true
			}
		}
	}
	return nil, false
}

// changesSince returns how many changes there were in a slot after a position. It reports false if
// they can't be counted: restored rows do not raise the revision, so the rows are counted instead,
// and the first ordinary write after a restore skips a revision.
func (s *slotContent) changesSince(p *Position, slot Slot) (n uint64, known bool) {
	rows, wasRestoring := p.Restored[slot]
	switch {
	case !s.ownership.Owned || s.revision < p.Revisions[slot] || wasRestoring != (s.restoring > 0):
		return 0, false
	case !wasRestoring:
		return uint64(s.revision - p.Revisions[slot]), true
	}
	return uint64(s.rows.Len()) - rows, s.revision == p.Revisions[slot] && uint64(s.rows.Len()) >= rows
}

// ChangesAfter returns all changes between an older view of the same machine and this one. It
// reports false if the machine does not keep all of them, or has restored a snapshot in between.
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

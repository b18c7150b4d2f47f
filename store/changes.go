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

// Change is one change of a row.
type Change struct {
	Kind ChangeKind
	Slot Slot
	// row, if it was removed, and before have no value: see changeLog.record
	lacksOldValue bool
	// Revision is that of the shard. A row that is stored gets it, unless it is from a backup.
	Revision Revision

	previous Revision // of the change before it in its slot; 0: there was none
	row      row      // as it is now, or as it was if it was removed
	before   row      // nil: it was absent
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

// recordChange keeps a change that was just counted and made.
func (m *StateMachine) recordChange(c Change) {
	s := &m.state.slots[c.Slot]
	c.Revision, c.previous = m.state.revision, s.revision
	s.revision = c.Revision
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

// ChangesSince returns the changes of some keys after a revision of this shard, in their order. It
// covers these places, which the shard must own. It reports false if the state machine does not
// keep all of them. If it has dropped changes, this reads all rows among the keys.
func (v *View) ChangesSince(after Revision, keys Keys, places PlaceSet) (found []*Change, complete bool) {
	// Revisions have holes, so this does not count: each change names the one before it.
	var isMissing [SlotCount]bool
	missing := 0
	for s := range places.Slots {
		if isMissing[s] = v.slot(s).revision > after; isMissing[s] {
			missing++
		}
	}
	for _, c := range v.changes.backwards {
		if missing == 0 || c.Revision <= after {
			break
		}
		if isMissing[c.Slot] && keys.Has(c.Key()) && places.Has(PlaceOf(c.Key())) {
			found = append(found, c)
		}
		if isMissing[c.Slot] && c.previous <= after {
			isMissing[c.Slot], missing = false, missing-1
		}
	}
	for s := range places.Slots {
		if isMissing[s] && v.slot(s).mayHaveChanged(keys, after) { // else they were of other keys
			return nil, false
		}
	}
	slices.Reverse(found)
	return found, true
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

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
	// lacksOldValue is true if the old value was dropped to save memory (see admitOldValue). In
	// that case before has no value, and for a removal neither has row.
	lacksOldValue bool
	// Revision is the shard's revision after this change. A stored row has the same revision,
	// unless the row was restored from a backup.
	Revision Revision

	previous Revision // revision of the preceding change in the same slot, or 0 if there was none
	row      row      // the new row; for a removal, the row that was removed
	before   row      // the row before the change, or nil if the key was absent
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

// LacksOldValue reports whether the value of the row that Before returns was dropped to save
// memory.
func (c *Change) LacksOldValue() bool { return c.lacksOldValue }

func (c *Change) dropOldValue() {
	old := c.before
	c.before = newRow(old.key(), nil, old.revision(), old.created(), old.modified(), old.expires())
	c.lacksOldValue = true
	if c.Kind != Stored {
		c.row = c.before
	}
}

// Bytes returns the size of the change, as counted against the limit set by
// StateMachine.KeepChanges.
func (c *Change) Bytes() uint64 {
	if c.Kind != Stored { // a removal holds only the removed row, in both c.row and c.before
		return changeOverhead + uint64(len(c.row))
	}
	return changeOverhead + uint64(len(c.row)+len(c.before))
}

const changeOverhead = 96

// changeLog keeps the latest changes in memory for watches. It is not part of the replicated state:
// replicas may keep different numbers of changes, and snapshots contain none. It is a linked list
// of blocks, from the newest to the oldest. Views read the list while the state machine appends to
// it.
type changeLog struct {
	newest *changeBlock
	before changeEnd      // after a split, the end of the parent's change log; see NewFromSplitSnapshot
	blocks []*changeBlock // all blocks, oldest first
	limit  uint64         // in bytes; the newest block is kept even if it exceeds the limit
	kept   uint64         // bytes of all blocks
	views  uint64         // number of views published so far
	// allowanceUsed is the size of the old values that were kept since the last view, although the
	// log was full; see admitOldValue.
	allowanceUsed uint64
}

const (
	// A block is full when it has this many changes, or the size that changeLog.blockBytes returns.
	// Only whole blocks are dropped.
	changeBlockSize = 128
	// The changes of the last two views may exceed the limit by this factor. Otherwise one large
	// entry would end all watches, because its changes would be dropped before any watch could
	// deliver them.
	recentChangesFactor = 4
)

type changeBlock struct {
	changes [changeBlockSize]Change
	count   int // number of changes in use; only the state machine's goroutine accesses it
	bytes   uint64
	view    uint64 // value of changeLog.views when the last change was added
	// older is the preceding block, and olderCount is how many of its changes precede this block.
	// older is nil if that block was dropped, or if there never was one (then isFirst is true).
	older      atomic.Pointer[changeBlock]
	olderCount int
	isFirst    bool
}

// KeepChanges sets how many bytes of recent changes the state machine keeps for View.ChangesSince.
// Call it before the first entry is applied.
func (m *StateMachine) KeepChanges(bytes uint64) { m.changes.limit = bytes }

// recordChange adds a change to the change log. The caller must already have advanced the shard's
// revision for this change.
func (m *StateMachine) recordChange(c Change) {
	s := &m.state.slots[c.Slot]
	c.Revision, c.previous = m.state.revision, s.revision
	s.revision = c.Revision
	m.changes.record(c)
}

// record appends a change, and drops old blocks that exceed the limit.
func (l *changeLog) record(c Change) {
	if c.before != nil && !l.admitOldValue(uint64(len(c.before.value()))) {
		c.dropOldValue()
	}
	if l.newest == nil || l.newest.count == changeBlockSize || l.newest.bytes >= l.blockBytes() {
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

// admitOldValue reports whether a change may keep an old value of the given size. One entry can
// remove or replace a thousand large values. If the log kept them all, it would have to drop whole
// changes, which would also end the watches of unrelated keys. So once half of the memory for
// recent changes is in use, each view has only a small allowance for old values. The allowance
// protects the watches of ordinary keys from a large change of another key.
func (l *changeLog) admitOldValue(bytes uint64) bool {
	if bytes <= changeOverhead || l.kept <= 2*l.blockBytes() || l.kept/(recentChangesFactor/2) <= l.limit {
		return true
	}
	if l.allowanceUsed+bytes > l.limit/4 {
		return false
	}
	l.allowanceUsed += bytes
	return true
}

// beginView is called when the state machine has published a view.
func (l *changeLog) beginView() { l.views, l.allowanceUsed = l.views+1, 0 }

// blockBytes returns the size at which a block is full. It follows the limit, so that a small limit
// is not exceeded many times over by the newest block.
func (l *changeLog) blockBytes() uint64 {
	const blocksPerLimit, least, most = 32, 4 << 10, 256 << 10
	return min(max(l.limit/blocksPerLimit, least), most)
}

func (l *changeLog) mustDrop(oldest *changeBlock) bool {
	isRecent := oldest.view+2 > l.views
	return l.kept > l.limit && (!isRecent || l.kept/recentChangesFactor > l.limit)
}

// begin starts a new block.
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

// changeEnd is a position in the change log: just after the first count changes of block.
type changeEnd struct {
	block *changeBlock
	count int
}

// backwards iterates over the changes that precede e, newest first. With each change it yields the
// position just before that change.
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

// ChangesSince returns, oldest first, the changes to keys that have a revision greater than after.
// It considers only the given buckets, which the shard must own. It reports false if a matching
// change may have been dropped from the change log. To find that out after changes were dropped, it
// reads all rows that match keys.
func (v *View) ChangesSince(after Revision, keys Keys, buckets BucketSet) (found []*Change, complete bool) {
	// Revisions are not consecutive, so counting cannot show that no change is missing. Instead,
	// each change records the revision of the preceding change in its slot. isMissing marks the
	// slots whose chain of changes has not yet been followed back to the revision after.
	var isMissing [SlotCount]bool
	missing := 0
	for s := range buckets.Slots {
		if isMissing[s] = v.slot(s).revision > after; isMissing[s] {
			missing++
		}
	}
	for _, c := range v.changes.backwards {
		if missing == 0 || c.Revision <= after {
			break
		}
		if isMissing[c.Slot] && keys.Has(c.Key()) && buckets.Has(BucketOf(c.Key())) {
			found = append(found, c)
		}
		if isMissing[c.Slot] && c.previous <= after {
			isMissing[c.Slot], missing = false, missing-1
		}
	}
	for s := range buckets.Slots {
		// dropped changes matter only if they may have affected these keys
		if isMissing[s] && v.slot(s).mayHaveChanged(keys, after) {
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
		if found = append(found, c); at == older.changes || (at.count == 0 && at.block.precededBy(older.changes)) {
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

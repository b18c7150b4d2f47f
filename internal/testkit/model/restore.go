package model

import (
	"bytes"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/store"
)

// backupBits masks the bits of a restore's first revision that identify its backup.
const backupBits = 1<<20 - 1

// prepareRestore lets all slots count from a revision. Each must be in a restore of the same
// backup, or be empty and not written to since that restore began.
func (s *Shard) prepareRestore(from store.Revision) store.Result {
	continues := func(slot store.Slot) bool {
		earlier := s.Slots[slot].restoring
		return earlier != 0 && earlier <= from && earlier&backupBits == from&backupBits
	}
	began := from
	if continued := slotsWhere(continues); len(continued) > 0 {
		began = s.Slots[continued[0]].restoring
	}
	var hasKeys [slotCount]bool
	for _, key := range slices.AppendSeq(slices.Collect(maps.Keys(s.Rows)), maps.Keys(s.Locks)) {
		hasKeys[s.SlotOf(key)] = true
	}
	for _, slot := range s.OwnedSlots() {
		if !continues(slot) && (hasKeys[slot] || s.Slots[slot].Revision >= began) {
			return store.Result{Code: store.RestoreConflict, Slot: slot}
		}
	}
	for _, slot := range s.OwnedSlots() {
		s.Slots[slot].restoring, s.Slots[slot].Revision = from, max(from, s.Slots[slot].Revision)
	}
	return store.Result{Code: store.OK}
}

// restore stores a row with its old revision. It may be repeated, and never replaces a row.
func (s *Shard) restore(c *store.Command) store.Result {
	key := string(c.Key)
	old, present := s.Rows[key]
	isExpected := s.Slots[s.SlotOf(key)].restoring == c.SlotRevision && 0 < c.Revision && c.Revision <= c.SlotRevision
	switch {
	case isExpected && !present:
		row := s.newRow(c)
		row.Revision, row.Created = c.Revision, c.Revision
		s.set(key, row)
		return store.Result{Code: store.Created, Revision: c.Revision}
	case isExpected && old.Revision == c.Revision && bytes.Equal(old.Value, c.Value):
		return store.Result{Code: store.OK, Revision: c.Revision}
	}
	return store.Result{Code: store.RestoreConflict}
}

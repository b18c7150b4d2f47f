package store

import "slices"

// OldRows measures the memory that a view keeps in use, and that newer views do not need. Unlike
// View.KeptBy, it counts a key once, however often the key is overwritten. It is not safe for
// concurrent use.
type OldRows struct {
	view     *View
	compared *View  // the newest view that was passed to Bytes
	bytes    uint64 // of the rows, locks and decisions that view has and compared lacks
}

// NewOldRows begins to measure a view.
func NewOldRows(view *View) *OldRows { return &OldRows{view: view, compared: view} }

// Bytes returns the size of what the view has and a newer view of the same state machine lacks. If
// an earlier call had a still newer view, that view counts instead. A call takes time in proportion
// to the changes since the view of the call before.
func (o *OldRows) Bytes(newer *View) uint64 {
	if newer.index > o.compared.index {
		for s := range SlotCount {
			own, before, after := o.view.slot(Slot(s)), o.compared.slot(Slot(s)), newer.slot(Slot(s))
			if before != after {
				o.count(&own.rows, &before.rows, &after.rows)
				o.count(&own.locks, &before.locks, &after.locks)
				o.count(&own.decisions, &before.decisions, &after.decisions)
			}
		}
		o.compared = newer
	}
	total := o.bytes
	for _, split := range o.view.splitSnapshots {
		if !slices.Contains(o.compared.splitSnapshots, split) {
			total += split.Bytes()
		}
	}
	return total
}

// count adds the rows of own that were replaced or deleted between two later trees.
func (o *OldRows) count(own, before, after *rowTree) {
	compareTrees(before, after, func(r row, isNew bool) {
		if isNew {
			return
		}
		if kept := own.get(r.key()); kept != nil && &kept[0] == &r[0] {
			o.bytes += rowBytes(r)
		}
	})
}

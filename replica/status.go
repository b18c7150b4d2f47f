package replica

import (
	"github.com/kvorum/kvorum/store"
)

// SlotUsage says how large a slot is at one replica, and how much it was used.
type SlotUsage struct {
	Slot     store.Slot `json:"slot"`
	Keys     uint64     `json:"keys"`
	Bytes    uint64     `json:"bytes"`
	Revision uint64     `json:"revision"` // counts the writes
	Reads    uint64     `json:"reads"`    // of single keys, since the replica was opened
}

// SlotUsage describes the slots that the shard owns.
func (r *Replica) SlotUsage() (all []SlotUsage) {
	view := r.controller.View()
	for s := range store.SlotCount {
		if slot := store.Slot(s); view.Ownership(slot).Owned {
			keys, bytes := view.SlotSize(slot)
			all = append(all, SlotUsage{slot, keys, bytes, uint64(view.SlotRevision(slot)), r.slotReads[slot].Load()})
		}
	}
	return all
}

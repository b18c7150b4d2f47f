package replica

import (
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// SlotUsage describes the slots that the shard owns.
func (r *Replica) SlotUsage() (all []kv.SlotUsage) {
	view := r.controller.View()
	for s := range store.SlotCount {
		if slot := store.Slot(s); view.Ownership(slot).Owned {
			keys, bytes := view.SlotSize(slot)
			all = append(all, kv.SlotUsage{Slot: slot, Keys: keys, Bytes: bytes, Revision: uint64(view.SlotRevision(slot)), Reads: r.slotReads[slot].Load()})
		}
	}
	return all
}

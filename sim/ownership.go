package sim

import (
	"fmt"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// checkOwnership compares the replies to clients with the owners of the slots in the model.
func (w *Simulation) checkOwnership(logs committedLogs) {
	for i := range w.history.ops {
		if op := &w.history.ops[i]; !logs.mayAnswer(op) {
			w.failSince(timeline.Time(op.Return), "slot-owned", fmt.Sprintf("shard %d did not own the key at index %d: %s", op.Receipt.Shard, op.Receipt.Index, op))
		}
	}
}

// mayAnswer reports whether the shard that answered an operation owned its key then. A write may
// have the index of the split, as it can come before the split in the same entry.
func (logs committedLogs) mayAnswer(op *lin.Operation) bool {
	if op.Receipt == nil || op.Key == "" || op.Output.Result == "" {
		return true
	}
	log, exists := logs.of(op.Receipt.Shard)
	if !exists {
		return false
	}
	slot := log.Final.Slots[log.Final.SlotOf(op.Key)]
	if split := log.Parts[uint32(slot.MovedTo)]; split != nil {
		return op.Receipt.Index < split.Index || op.Receipt.Index == split.Index && op.Kind != lin.Get
	}
	return slot.Owned // no slot is added to a shard later
}

package shardrouter

import (
	"errors"

	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// When a shard splits, the slot table of this node is old for a moment. What was refused by the old
// owner of a slot is sent to the new one.

// followMove reports whether err says that another shard has the key's slot now, and remembers
// that: the key belongs to another shard from now on.
func (r *Router) followMove(shard uint32, key []byte, err error) bool {
	var refusal *wire.Error
	if !errors.As(err, &refusal) || refusal.Code != wire.CodeSlotMoved || refusal.MovedTo == 0 {
		return false
	}
	r.learnMove(shard, r.routing().function.Slot(key), refusal.MovedTo)
	return true
}

// coversAllSlots reports whether each slot is in exactly one of the sets. Otherwise views of
// different shards were taken before and after a split.
func coversAllSlots(sets []store.SlotSet) bool {
	var all store.SlotSet
	count := 0
	for _, set := range sets {
		for slot := range set.All() {
			all.Add(slot)
			count++
		}
	}
	return count == store.SlotCount && all.Len() == store.SlotCount
}

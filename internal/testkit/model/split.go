package model

import (
	"slices"

	"github.com/kvorum/kvorum/store"
)

// SplitSnapshot is what a split hands to a new shard.
type SplitSnapshot struct {
	Slots       store.SlotSet
	Index, Term uint64 // of the split in the log of the parent
	First       *Shard // the new shard at index 1; clone it before Apply
}

// OwnedSlots returns the slots of the shard in ascending order.
func (s *Shard) OwnedSlots() []store.Slot {
	return slotsWhere(func(slot store.Slot) bool { return s.Slots[slot].Owned })
}

func (s *Shard) handedTo(shard store.Shard) []store.Slot {
	return slotsWhere(func(slot store.Slot) bool { return shard != 0 && s.Slots[slot].MovedTo == shard })
}

// split hands some, but not all, slots to a new shard in a later epoch. It may be repeated.
func (s *Shard) split(c *store.Split) store.Code {
	slots, handed := slotsIn(c.Slots), s.handedTo(c.NewShard)
	mustStay := func(slot store.Slot) bool { return !s.Slots[slot].Owned || s.Slots[slot].Epoch >= c.Epoch }
	isNew := len(handed) == 0 && uint32(c.NewShard) >= s.Identity.ShardCount && c.NewShard != s.Identity.Shard
	switch {
	case len(slots) > 0 && slices.Equal(slots, handed):
		return store.OK
	case !isNew, len(slots) == 0, len(slots) == len(s.OwnedSlots()), slices.ContainsFunc(slots, mustStay):
		return store.SplitRefused
	}
	s.Epoch = max(s.Epoch, c.Epoch)
	s.SplitSnapshots[c.NewShard] = SplitSnapshot{c.Slots, s.Index, s.Term, s.handOver(c)}
	s.effects.SplitSnapshots = append(s.effects.SplitSnapshots, s.SplitSnapshots[c.NewShard])
	return store.OK
}

// handOver moves all that belongs to the slots into a new shard, whose clocks go on.
func (s *Shard) handOver(c *store.Split) *Shard {
	to, identity := New(), *s.Identity
	identity.Shard = c.NewShard
	to.Identity, to.Index, to.Term, to.Epoch = &identity, 1, 1, c.Epoch
	to.Elapsed, to.wallClock, to.inherited = s.Elapsed, s.wallClock, s.inherited+s.Index
	for _, slot := range slotsIn(c.Slots) {
		to.Slots[slot] = s.Slots[slot]
		to.Slots[slot].Epoch = c.Epoch
		s.Slots[slot] = Slot{Ownership: store.Ownership{Epoch: c.Epoch, MovedTo: c.NewShard}}
	}
	move(s.Rows, to.Rows, c.Slots, s.SlotOf)
	move(s.expiring, to.expiring, c.Slots, s.SlotOf)
	move(s.Locks, to.Locks, c.Slots, s.SlotOf)
	move(s.Requests, to.Requests, c.Slots, func(id RequestID) store.Slot { return id.Slot })
	move(s.Decisions, to.Decisions, c.Slots, func(id DecisionID) store.Slot { return id.Slot })
	return to
}

func move[K comparable, V any](from, to map[K]V, slots store.SlotSet, slotOf func(K) store.Slot) {
	for key, value := range from {
		if contains(slots, slotOf(key)) {
			to[key] = value
			delete(from, key)
		}
	}
}

func (s *Shard) releasePart(shard store.Shard) store.Code {
	if len(s.handedTo(shard)) == 0 {
		return store.SplitRefused
	}
	delete(s.SplitSnapshots, shard)
	return store.OK
}

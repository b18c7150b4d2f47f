package store

import (
	"cmp"
	"slices"
)

// A shard hands some of its slots to a new shard by one entry in its log:
//   - CommandPlanSplit at shard 0 gives out the number of the new shard and the epoch of the split.
//   - CommandSplit at the parent takes the slots away from it and makes the SplitSnapshot, the
//     first state of the new shard. No two shards ever own a slot.
//   - CommandAdvanceSplit at shard 0 changes the slot table.
//   - CommandReleaseSplit at the parent drops the split snapshot when the new shard no longer needs
//     it.

// Split is the handing over of slots from a shard to a new one. The split commands use these
// fields:
//
//	CommandPlanSplit     Parent, Slots
//	CommandPlanAutomaticSplit  the same, and the Epoch of the table on which it was decided
//	CommandSplit         NewShard, Slots, Epoch
//	CommandAdvanceSplit  NewShard, State
//	CommandReleaseSplit   NewShard
type Split struct {
	Parent, NewShard Shard
	Slots            SlotSet
	Epoch            Epoch // since which the new shard owns the slots
	State            SplitState
}

// SplitState says how far a split is, in the slot table. The numbers are part of the format.
type SplitState uint8

const (
	SplitPlanned    SplitState = 1 // the new shard has a number; the slots are the parent's in the table
	SplitHandedOver SplitState = 2 // the slots are the new shard's in the table
	SplitDone       SplitState = 3 // nothing is left to do; the table no longer lists the split
)

// owned returns the slots that this shard owns.
func (st *state) owned() (set SlotSet) {
	for s := range st.slots {
		if st.slots[s].ownership.Owned {
			set.Add(Slot(s))
		}
	}
	return set
}

// handedTo returns the slots that this shard handed to another one. It stays known for ever, so
// that a split is executed only once.
func (st *state) handedTo(shard Shard) (set SlotSet) {
	for s := range st.slots {
		if o := st.slots[s].ownership; !o.Owned && o.Epoch > 0 && o.MovedTo == shard {
			set.Add(Slot(s))
		}
	}
	return set
}

// maySplit reports whether the slots can be handed over.
func (st *state) maySplit(s *Split) bool {
	if uint32(s.NewShard) < st.identity.ShardCount || s.NewShard == st.identity.Shard {
		return false
	}
	for slot := range s.Slots.All() {
		if o := st.slots[slot].ownership; !o.Owned || o.Epoch >= s.Epoch {
			return false
		}
	}
	return s.Slots != SlotSet{} && s.Slots != st.owned()
}

// split executes CommandSplit. Its time does not depend on the number of rows.
func (m *StateMachine) split(s *Split) Code {
	if done := m.state.handedTo(s.NewShard); done != (SlotSet{}) {
		if done == s.Slots {
			return OK
		}
		return SplitRefused
	}
	if !m.state.maySplit(s) {
		return SplitRefused
	}
	m.state.epoch = max(m.state.epoch, s.Epoch)
	child := m.cut(s)
	at, _ := m.state.findSplitSnapshot(s.NewShard)
	m.state.splitSnapshots = slices.Insert(slices.Clone(m.state.splitSnapshots), at, child) // views share the old list
	return OK
}

// releaseSplit executes CommandReleaseSplit.
func (st *state) releaseSplit(newShard Shard) Code {
	at, kept := st.findSplitSnapshot(newShard)
	switch {
	case kept:
		st.replaced += st.splitSnapshots[at].view.dataBytes
		st.splitSnapshots = slices.Delete(slices.Clone(st.splitSnapshots), at, at+1)
	case st.handedTo(newShard) == SlotSet{}:
		return SplitRefused
	}
	return OK
}

func (st *state) findSplitSnapshot(newShard Shard) (at int, found bool) {
	return slices.BinarySearchFunc(st.splitSnapshots, newShard, func(p *SplitSnapshot, s Shard) int { return cmp.Compare(p.NewShard, s) })
}

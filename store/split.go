package store

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// A shard hands some of its places to a new shard by one entry in its log:
//   - CommandPlanSplit at shard 0 gives out the number of the new shard and the epoch of the split.
//   - CommandSplit at the parent takes the places away from it and makes the SplitSnapshot, the
//     first state of the new shard. No two shards ever own a place.
//   - CommandAdvanceSplit at shard 0 changes the slot table.
//   - CommandReleaseSplit at the parent drops the split snapshot when the new shard no longer needs
//     it.

// Split is the handing over of places from a shard to a new one. The split commands use these
// fields:
//
//	CommandPlanSplit Parent, Places
//	CommandPlanAutomaticSplit the same, and the Epoch of the table on which it was decided
//	CommandSplit NewShard, Places, Epoch
//	CommandAdvanceSplit  NewShard, State
//	CommandReleaseSplit   NewShard
type Split struct {
	Parent, NewShard wire.Shard
	Places           PlaceSet
	Epoch            Epoch // since which the new shard owns the places
	State            SplitState
}

// SplitState says how far a split is, in the slot table. The numbers are part of the format.
type SplitState uint8

const (
	SplitPlanned    SplitState = 1 // the new shard has a number; the places are the parent's in the table
	SplitHandedOver SplitState = 2 // the places are the new shard's in the table
	SplitDone       SplitState = 3 // nothing is left to do; the table no longer lists the split
)

// maySplit reports whether the places can be handed over.
func (st *state) maySplit(s *Split) bool {
	isNew := uint32(s.NewShard) >= st.identity.ShardCount && s.NewShard < MaxShards && s.NewShard != st.identity.Shard
	return isNew && st.ownership.since < s.Epoch && mayLeave(s.Places, st.ownership.places)
}

// mayLeave reports whether these are some of the places of a shard, but not all.
func mayLeave(leaving, owned PlaceSet) bool {
	return leaving != "" && leaving != owned && leaving.Without(owned) == ""
}

// split executes CommandSplit. Its time does not depend on the number of rows, unless it divides
// a slot without PrepareSplit.
func (m *StateMachine) split(s *Split) Code {
	if done := m.state.ownership.HandedTo(s.NewShard); done != "" {
		if done == s.Places {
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
func (st *state) releaseSplit(newShard wire.Shard) Code {
	at, kept := st.findSplitSnapshot(newShard)
	switch {
	case kept:
		st.replaced += st.splitSnapshots[at].view.dataBytes
		st.splitSnapshots = slices.Delete(slices.Clone(st.splitSnapshots), at, at+1)
	case st.ownership.HandedTo(newShard) == "":
		return SplitRefused
	}
	return OK
}

func (st *state) findSplitSnapshot(newShard wire.Shard) (at int, found bool) {
	return slices.BinarySearchFunc(st.splitSnapshots, newShard, func(p *SplitSnapshot, s wire.Shard) int { return cmp.Compare(p.NewShard, s) })
}

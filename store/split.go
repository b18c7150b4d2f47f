package store

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// A shard, called the parent, hands some of its buckets over to a new shard with a single entry in
// its own log. The steps of a split are:
//   - CommandPlanSplit at shard 0 allocates the number of the new shard and the epoch of the split.
//   - CommandSplit at the parent removes the buckets from the parent and creates the SplitSnapshot,
//     which is the initial state of the new shard. So two shards never own the same bucket.
//   - CommandAdvanceSplit at shard 0 updates the slot table.
//   - CommandReleaseSplit at the parent drops the split snapshot when the new shard no longer needs
//     it.

// Split describes the handover of buckets from a shard to a new shard. Each split command uses some
// of the fields:
//
//	CommandPlanSplit           Parent, Buckets
//	CommandPlanAutomaticSplit  Parent, Buckets, and the Epoch of the table on which the decision
//	                           was based
//	CommandSplit               NewShard, Buckets, Epoch
//	CommandAdvanceSplit        NewShard, State
//	CommandReleaseSplit        NewShard
type Split struct {
	Parent, NewShard wire.Shard
	Buckets          BucketSet
	Epoch            Epoch // the epoch from which the new shard owns the buckets
	State            SplitState
}

// SplitState is the progress of a split, as recorded in the slot table. The numbers are part of the
// format.
type SplitState uint8

const (
	SplitPlanned    SplitState = 1 // the new shard has a number, but the table still assigns the buckets to the parent
	SplitHandedOver SplitState = 2 // the table assigns the buckets to the new shard
	SplitDone       SplitState = 3 // nothing is left to do; the table no longer lists the split
)

// maySplit reports whether this shard can execute the split s.
func (st *state) maySplit(s *Split) bool {
	isNew := uint32(s.NewShard) >= st.identity.ShardCount && s.NewShard < MaxShards && s.NewShard != st.identity.Shard
	return isNew && st.ownership.since < s.Epoch && mayLeave(s.Buckets, st.ownership.buckets)
}

// mayLeave reports whether leaving is a non-empty proper subset of owned.
func mayLeave(leaving, owned BucketSet) bool {
	return leaving != "" && leaving != owned && leaving.Without(owned) == ""
}

// split executes CommandSplit. Its running time does not depend on the number of rows, unless it
// has to divide a slot that PrepareSplit has not prepared.
func (m *StateMachine) split(s *Split) Code {
	if done := m.state.ownership.HandedTo(s.NewShard); done != "" {
		if done == s.Buckets {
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
	return slices.BinarySearchFunc(st.splitSnapshots, newShard, func(p *SplitSnapshot, s wire.Shard) int {
		return cmp.Compare(p.NewShard, s)
	})
}

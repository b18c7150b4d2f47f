package model

import (
	"maps"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// SplitSnapshot is what a split hands to a new shard.
type SplitSnapshot struct {
	Buckets     store.BucketSet
	Index, Term uint64 // position of the split in the parent's log
	First       *Shard // the new shard at index 1; clone it before Apply
	Divides     bool   // the split divides a slot between the parent and the new shard
}

// MovedTo returns the shard to which this shard has handed a bucket, or 0 if there is none.
func (s *Shard) MovedTo(bucket int) wire.Shard {
	for shard, buckets := range s.Handovers {
		if buckets[bucket] {
			return shard
		}
	}
	return 0
}

// split hands some, but not all, of the shard's buckets to a new shard, in a later epoch. Repeating
// the same split has no effect.
func (s *Shard) split(c *store.Split) store.Code {
	leaving, handed := BucketsIn(c.Buckets), s.Handovers[c.NewShard]
	isNew := handed == nil && uint32(c.NewShard) >= s.Identity.ShardCount && c.NewShard < maxShards &&
		c.NewShard != s.Identity.Shard
	switch {
	case handed != nil && *handed == *leaving:
		return store.OK
	case !isNew, !leaving.mayLeave(s.Owned), s.OwnerSince >= c.Epoch:
		return store.SplitRefused
	}
	s.Epoch, s.Handovers[c.NewShard] = max(s.Epoch, c.Epoch), leaving
	s.Owned = bucketsWhere(func(bucket int) bool { return s.Owned[bucket] && !leaving[bucket] })
	made := SplitSnapshot{Buckets: c.Buckets, Index: s.Index, Term: s.Term, First: s.handOver(c, leaving)}
	for slot := range slotCount {
		made.Divides = made.Divides || (leaving.hasPartOf(store.Slot(slot)) && s.Owned.hasPartOf(store.Slot(slot)))
	}
	s.SplitSnapshots[c.NewShard], s.effects.SplitSnapshots = made, append(s.effects.SplitSnapshots, made)
	return store.OK
}

// handOver moves everything that belongs to the leaving buckets into a new shard, which continues
// the parent's clocks and revisions. State that belongs to a whole slot rather than to a key is
// kept by each shard that owns a part of the slot. Both shards keep all writers.
func (s *Shard) handOver(c *store.Split, leaving *Buckets) *Shard {
	to, identity := New(), *s.Identity
	identity.Shard = c.NewShard
	to.Identity, to.Index, to.Term, to.Epoch = &identity, 1, 1, c.Epoch
	to.Owned, to.OwnerSince = leaving, c.Epoch
	to.Elapsed, to.wallClock, to.inherited = s.Elapsed, s.wallClock, s.inherited+s.Index
	to.Revision, to.restored, to.restoring, to.SlotRevisions = s.Revision, s.restored, s.restoring, s.SlotRevisions
	to.Rows, to.expiring, to.Locks = maps.Clone(s.Rows), maps.Clone(s.expiring), maps.Clone(s.Locks)
	to.Requests, to.Writers, to.Decisions = maps.Clone(s.Requests), maps.Clone(s.Writers), maps.Clone(s.Decisions)
	for id, d := range s.Decisions {
		if len(d.Keys) == 0 || !leaving.hasPartOf(id.Slot) || !s.Owned.hasPartOf(id.Slot) {
			continue
		}
		if primary := string(d.Keys[0]); slotOf(primary) == id.Slot && leaving.Has(primary) {
			delete(s.Decisions, id)
		} else {
			delete(to.Decisions, id)
		}
	}
	s.dropForeign()
	to.dropForeign()
	return to
}

func (s *Shard) dropForeign() {
	maps.DeleteFunc(s.Rows, func(key string, _ store.Row) bool { return !s.Owned.Has(key) })
	maps.DeleteFunc(s.expiring, func(key string, _ bool) bool { return !s.Owned.Has(key) })
	maps.DeleteFunc(s.Locks, func(key string, _ Lock) bool { return !s.Owned.Has(key) })
	maps.DeleteFunc(s.Requests, func(id RequestID, _ *Request) bool { return !s.Owned.hasPartOf(id.Slot) })
	maps.DeleteFunc(s.Decisions, func(id DecisionID, _ Decision) bool { return !s.Owned.hasPartOf(id.Slot) })
	for slot := range s.SlotRevisions {
		if !s.Owned.hasPartOf(store.Slot(slot)) {
			s.SlotRevisions[slot] = 0
		}
	}
}

func (s *Shard) releasePart(shard wire.Shard) store.Code {
	if s.Handovers[shard] == nil {
		return store.SplitRefused
	}
	delete(s.SplitSnapshots, shard)
	return store.OK
}

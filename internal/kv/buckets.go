package kv

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// BucketsIn returns the buckets that each shard owns according to table. Shards without buckets are
// omitted.
func BucketsIn(table *wire.Table) map[wire.Shard]store.BucketSet {
	builders := map[wire.Shard]*store.BucketSetBuilder{}
	for s, owner := range table.Slots {
		slot, parts := store.Slot(s), []wire.Part{{Shard: owner}}
		if d := table.DivisionOf(uint8(s)); d != nil {
			parts = d.Parts
		}
		for i, part := range parts {
			last := uint8(store.BucketsPerSlot - 1)
			if i+1 < len(parts) {
				last = parts[i+1].FirstBucket - 1
			}
			if builders[part.Shard] == nil {
				builders[part.Shard] = new(store.BucketSetBuilder)
			}
			builders[part.Shard].Add(slot.Bucket(part.FirstBucket), slot.Bucket(last))
		}
	}
	buckets := make(map[wire.Shard]store.BucketSet, len(builders))
	for shard, builder := range builders {
		buckets[shard] = builder.Set()
	}
	return buckets
}

// SetBuckets is the inverse of BucketsIn: it stores the ownership of buckets in table. The sets are
// indexed by shard, and must contain every bucket exactly once.
func SetBuckets(table *wire.Table, buckets []store.BucketSet) {
	table.Slots, table.Divisions = make([]wire.Shard, store.SlotCount), nil
	var parts [store.SlotCount][]wire.Part
	for shard, owned := range buckets {
		for first, last := range owned.Ranges {
			if first.NumberInSlot() == 0 {
				table.Slots[first.Slot()] = wire.Shard(shard)
			}
			if last-first < store.BucketsPerSlot-1 {
				parts[first.Slot()] = append(parts[first.Slot()], wire.Part{
					FirstBucket: first.NumberInSlot(),
					Shard:       wire.Shard(shard),
				})
			}
		}
	}
	for slot, of := range &parts {
		slices.SortFunc(of, func(a, b wire.Part) int { return cmp.Compare(a.FirstBucket, b.FirstBucket) })
		at := slices.IndexFunc(table.Divisions, func(d wire.Division) bool { return slices.Equal(d.Parts, of) })
		if at >= 0 {
			table.Divisions[at].Slots = append(table.Divisions[at].Slots, slot)
		} else if of != nil {
			table.Divisions = append(table.Divisions, wire.Division{Slots: []int{slot}, Parts: of})
		}
	}
}

// SlotsIn returns the size of a set of buckets, measured in slots.
func SlotsIn(buckets store.BucketSet) wire.Slots {
	return wire.Slots(buckets.Len()) / store.BucketsPerSlot
}

// Weights holds the amount of data or load in each bucket, by slot. Each slot in the map has 256
// numbers, one per bucket.
type Weights map[store.Slot][]uint64

// Add adds other weights.
func (w Weights) Add(other Weights) {
	for slot, buckets := range other {
		if w[slot] == nil {
			w[slot] = make([]uint64, store.BucketsPerSlot)
		}
		for b := range min(len(buckets), store.BucketsPerSlot) {
			w[slot][b] += buckets[b]
		}
	}
}

// Of returns the weight of a bucket.
func (w Weights) Of(p store.Bucket) uint64 {
	if buckets := w[p.Slot()]; int(p.NumberInSlot()) < len(buckets) {
		return buckets[p.NumberInSlot()]
	}
	return 0
}

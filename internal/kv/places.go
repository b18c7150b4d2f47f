package kv

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// PlacesIn returns the buckets that each shard owns according to table. Shards without buckets are
// omitted.
func PlacesIn(table *wire.Table) map[wire.Shard]store.PlaceSet {
	builders := map[wire.Shard]*store.PlaceSetBuilder{}
	for s, owner := range table.Slots {
		slot, parts := store.Slot(s), []wire.Part{{Shard: owner}}
		if d := table.DivisionOf(uint8(s)); d != nil {
			parts = d.Parts
		}
		for i, part := range parts {
			last := uint8(store.BucketCount - 1)
			if i+1 < len(parts) {
				last = parts[i+1].FirstBucket - 1
			}
			if builders[part.Shard] == nil {
				builders[part.Shard] = new(store.PlaceSetBuilder)
			}
			builders[part.Shard].Add(slot.Place(part.FirstBucket), slot.Place(last))
		}
	}
	places := make(map[wire.Shard]store.PlaceSet, len(builders))
	for shard, builder := range builders {
		places[shard] = builder.Set()
	}
	return places
}

// SetPlaces is the inverse of PlacesIn: it stores the ownership of buckets in table. The sets are
// indexed by shard, and must contain every bucket exactly once.
func SetPlaces(table *wire.Table, places []store.PlaceSet) {
	table.Slots, table.Divisions = make([]wire.Shard, store.SlotCount), nil
	var parts [store.SlotCount][]wire.Part
	for shard, owned := range places {
		for first, last := range owned.Ranges {
			if first.Bucket() == 0 {
				table.Slots[first.Slot()] = wire.Shard(shard)
			}
			if last-first < store.BucketCount-1 {
				parts[first.Slot()] = append(parts[first.Slot()], wire.Part{FirstBucket: first.Bucket(), Shard: wire.Shard(shard)})
			}
		}
	}
	for slot, of := range &parts {
		slices.SortFunc(of, func(a, b wire.Part) int { return cmp.Compare(a.FirstBucket, b.FirstBucket) })
		if at := slices.IndexFunc(table.Divisions, func(d wire.Division) bool { return slices.Equal(d.Parts, of) }); at >= 0 {
			table.Divisions[at].Slots = append(table.Divisions[at].Slots, slot)
		} else if of != nil {
			table.Divisions = append(table.Divisions, wire.Division{Slots: []int{slot}, Parts: of})
		}
	}
}

// SlotsIn returns the size of a set of buckets, measured in slots.
func SlotsIn(places store.PlaceSet) wire.Slots { return wire.Slots(places.Len()) / store.BucketCount }

// Weights holds the amount of data or load in each bucket, by slot. Each slot in the map has 256
// numbers, one per bucket.
type Weights map[store.Slot][]uint64

// Add adds other weights.
func (w Weights) Add(other Weights) {
	for slot, buckets := range other {
		if w[slot] == nil {
			w[slot] = make([]uint64, store.BucketCount)
		}
		for b := range min(len(buckets), store.BucketCount) {
			w[slot][b] += buckets[b]
		}
	}
}

// Of returns the weight of a bucket.
func (w Weights) Of(p store.Place) uint64 {
	if buckets := w[p.Slot()]; int(p.Bucket()) < len(buckets) {
		return buckets[p.Bucket()]
	}
	return 0
}

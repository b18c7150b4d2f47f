package kv

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// PlacesIn returns the places of each shard that has some in a table.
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

// SetPlaces is the reverse of PlacesIn. places are by shard, and have each place once.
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

// SlotsIn returns how many slots the places make up.
func SlotsIn(places store.PlaceSet) wire.Slots { return wire.Slots(places.Len()) / store.BucketCount }

// Weights say how much data or load each bucket has, by slot. A slot that is not left out has
// store.BucketCount numbers.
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

// Of returns the weight of a place.
func (w Weights) Of(p store.Place) uint64 {
	if buckets := w[p.Slot()]; int(p.Bucket()) < len(buckets) {
		return buckets[p.Bucket()]
	}
	return 0
}

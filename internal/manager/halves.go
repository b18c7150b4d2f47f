package manager

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// This file chooses the places that leave a shard when it splits.

// halfOfPlaces is for a split that looks at no data. As long as the cluster follows linear hashing
// it keeps to that: after each of N shards has split once, in their order, the shard of a slot is
// slot % 2N. Otherwise half of the buckets of each slot leave, and so half of any keys.
func halfOfPlaces(table *wire.Table, shard wire.Shard) store.PlaceSet {
	all, isLinear := kv.PlacesIn(table), table.SlotFunction == store.LastByte.String()
	for _, places := range all {
		isLinear = isLinear && modulusOf(places, table.ShardCount) > 0
	}
	owned := all[shard]
	if modulus := modulusOf(owned, table.ShardCount); isLinear {
		if leaving := slotsLike(int(owned.First().Slot())+modulus, 2*modulus); leaving != "" {
			return leaving
		}
	}
	var leaving store.PlaceSetBuilder
	odd := 0 // carried from range to range, so that single buckets take turns
	for first, last := range owned.Ranges {
		buckets := int(last-first) + 1 + odd
		if odd = buckets % 2; buckets > 1 {
			leaving.Add(last+1-store.Place(buckets/2), last)
		}
	}
	return leaving.Set()
}

// modulusOf returns the lowest number firstShardCount * 2^k for which the places are all slots with
// one remainder; 0 if there is none.
func modulusOf(places store.PlaceSet, firstShardCount uint32) int {
	first := int(places.First().Slot())
	for modulus := int(max(firstShardCount, 1)); modulus < 2*store.SlotCount; modulus *= 2 {
		if first < modulus && places == slotsLike(first, modulus) {
			return modulus
		}
	}
	return 0
}

// slotsLike returns the slots first, first+step and so on.
func slotsLike(first, step int) store.PlaceSet {
	var slots []store.Slot
	for slot := first; slot < store.SlotCount; slot += step {
		slots = append(slots, store.Slot(slot))
	}
	return store.WholeSlots(slots...)
}

// Shares of the weight that the lighter side of a split gets.
const (
	// evenShare is good enough to divide no slot. With it the largest of 12 shards stays below
	// 17 %, as it does with exact halves.
	evenShare = 0.48
	// usefulShare is the least that is worth a shard, as shards never merge.
	usefulShare = 0.2
)

// halfOfWeight returns places with about half of the weight, or why there are none. It divides at
// most one slot, and only if whole slots cannot do it.
func halfOfWeight(owned store.PlaceSet, weights kv.Weights) (leaving store.PlaceSet, problem string) {
	bySlot, total, heaviest := map[store.Slot]uint64{}, uint64(0), owned.First()
	for place := range owned.All {
		if weight := weights.Of(place); weight > 0 {
			bySlot[place.Slot()], total = bySlot[place.Slot()]+weight, total+weight
			if weight > weights.Of(heaviest) {
				heaviest = place
			}
		}
	}
	if total == 0 {
		return "", "there is nothing to divide"
	}
	slots := slices.SortedFunc(maps.Keys(bySlot), func(a, b store.Slot) int { return cmp.Or(cmp.Compare(bySlot[b], bySlot[a]), cmp.Compare(a, b)) })
	best := lighterSide(owned, slots, bySlot)
	if best.share(total) < evenShare {
		rest := lighterSide(owned, slots[1:], bySlot)
		if divided := rest.withPartOf(owned.InSlot(slots[0]), weights, total); divided.share(total) > best.share(total) {
			best = divided
		}
	}
	if best.share(total) < usefulShare {
		percent := 100 * float64(weights.Of(heaviest)) / float64(total)
		return "", fmt.Sprintf("%.0f %% of it is in bucket %d of slot %d, probably in one key that ends with %q", percent, heaviest.Bucket(), heaviest.Slot(), []byte{byte(heaviest.Slot())})
	}
	return best.places, ""
}

// side is what leaves in a split.
type side struct {
	places store.PlaceSet
	weight uint64
}

// share returns the part of the total that the lighter one of the two sides has.
func (s side) share(total uint64) float64 {
	return 0.5 - math.Abs(float64(s.weight)/float64(total)-0.5)
}

// lighterSide gives each slot, the heaviest first, to the side that has less so far (Graham's LPT
// rule), and returns the side that has less at the end.
func lighterSide(owned store.PlaceSet, slots []store.Slot, weights map[store.Slot]uint64) side {
	var lighter, heavier side
	for _, slot := range slots {
		lighter = side{lighter.places.Union(owned.InSlot(slot)), lighter.weight + weights[slot]}
		if lighter.weight > heavier.weight {
			lighter, heavier = heavier, lighter
		}
	}
	return lighter
}

// withPartOf adds so many of the first or last buckets of a slot that the side comes closest to
// half of the total. So each shard has one range of buckets in a slot.
func (s side) withPartOf(slot store.PlaceSet, weights kv.Weights, total uint64) side {
	best, places := s, slices.Collect(slot.All)
	for range 2 {
		slices.Reverse(places)
		weight := s.weight
		for _, place := range places {
			if weight += weights.Of(place); (side{weight: weight}).share(total) > best.share(total) {
				part := slot.Intersection(store.PlaceRange(min(place, places[0]), max(place, places[0])))
				best = side{s.places.Union(part), weight}
			}
		}
	}
	return best
}

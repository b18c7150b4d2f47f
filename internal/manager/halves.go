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

// This file chooses the buckets that move to the new shard in a split.

// halfOfBuckets chooses the buckets for the new shard without looking at any data. If the current
// layout follows linear hashing, the split keeps that layout: once each of N shards has been split,
// in order, a slot belongs to shard slot % 2N. Otherwise the new shard gets half of the shard's
// buckets in every slot, and therefore about half of the keys, however they are distributed over
// the slots.
func halfOfBuckets(table *wire.Table, shard wire.Shard) store.BucketSet {
	all, isLinear := kv.BucketsIn(table), table.SlotFunction == store.LastByte.String()
	for _, buckets := range all {
		isLinear = isLinear && modulusOf(buckets, table.ShardCount) > 0
	}
	owned := all[shard]
	if modulus := modulusOf(owned, table.ShardCount); isLinear {
		if leaving := slotsLike(int(owned.First().Slot())+modulus, 2*modulus); leaving != "" {
			return leaving
		}
	}
	var leaving store.BucketSetBuilder
	odd := 0 // remainder carried to the next range, so that single-bucket ranges alternate between the shards
	for first, last := range owned.Ranges {
		count := int(last-first) + 1 + odd
		if odd = count % 2; count > 1 {
			leaving.Add(last+1-store.Bucket(count/2), last)
		}
	}
	return leaving.Set()
}

// modulusOf returns the smallest modulus of the form firstShardCount * 2^k such that the given
// buckets are exactly the whole slots with one particular remainder. It returns 0 if there is no
// such modulus.
func modulusOf(buckets store.BucketSet, firstShardCount uint32) int {
	first := int(buckets.First().Slot())
	for modulus := int(max(firstShardCount, 1)); modulus < 2*store.SlotCount; modulus *= 2 {
		if first < modulus && buckets == slotsLike(first, modulus) {
			return modulus
		}
	}
	return 0
}

// slotsLike returns all buckets of the slots first, first+step, first+2*step and so on.
func slotsLike(first, step int) store.BucketSet {
	var slots []store.Slot
	for slot := first; slot < store.SlotCount; slot += step {
		slots = append(slots, store.Slot(slot))
	}
	return store.WholeSlots(slots...)
}

// Thresholds for the fraction of the total weight that the lighter side of a split gets.
const (
	// evenFraction is the fraction from which a split along slot boundaries is even enough, so that
	// no slot is divided. With this value the largest of 12 shards holds less than 17 % of the
	// total, as it does with exact halves.
	evenFraction = 0.48
	// usefulFraction is the smallest fraction that justifies a new shard, given that shards can
	// never be merged again.
	usefulFraction = 0.2
)

// halfOfWeight returns a subset of the owned buckets that has about half of the total weight. If
// there is no useful subset, problem says why. It divides at most one slot, and only if whole slots
// do not give an even split.
func halfOfWeight(owned store.BucketSet, weights kv.Weights) (leaving store.BucketSet, problem string) {
	bySlot, total, heaviest := map[store.Slot]uint64{}, uint64(0), owned.First()
	for bucket := range owned.All {
		if weight := weights.Of(bucket); weight > 0 {
			bySlot[bucket.Slot()], total = bySlot[bucket.Slot()]+weight, total+weight
			if weight > weights.Of(heaviest) {
				heaviest = bucket
			}
		}
	}
	if total == 0 {
		return "", "there is nothing to divide"
	}
	slots := slices.SortedFunc(maps.Keys(bySlot), func(a, b store.Slot) int {
		return cmp.Or(cmp.Compare(bySlot[b], bySlot[a]), cmp.Compare(a, b))
	})
	best := lighterSide(owned, slots, bySlot)
	if best.fraction(total) < evenFraction {
		rest := lighterSide(owned, slots[1:], bySlot)
		divided := rest.withPartOf(owned.InSlot(slots[0]), weights, total)
		if divided.fraction(total) > best.fraction(total) {
			best = divided
		}
	}
	if best.fraction(total) < usefulFraction {
		percent := 100 * float64(weights.Of(heaviest)) / float64(total)
		return "", fmt.Sprintf("%.0f %% of it is in bucket %d of slot %d, probably in one key that ends with %q",
			percent, heaviest.NumberInSlot(), heaviest.Slot(), []byte{byte(heaviest.Slot())})
	}
	return best.buckets, ""
}

// side is one of the two halves of a split: its buckets and their total weight.
type side struct {
	buckets store.BucketSet
	weight  uint64
}

// fraction returns the fraction of total that the lighter half has, if the split separates s from
// the rest.
func (s side) fraction(total uint64) float64 {
	return 0.5 - math.Abs(float64(s.weight)/float64(total)-0.5)
}

// lighterSide distributes the slots, which must be sorted heaviest first, by giving each to the
// side that is lighter so far (Graham's LPT rule). It returns the side that is lighter at the end.
func lighterSide(owned store.BucketSet, slots []store.Slot, weights map[store.Slot]uint64) side {
	var lighter, heavier side
	for _, slot := range slots {
		lighter = side{lighter.buckets.Union(owned.InSlot(slot)), lighter.weight + weights[slot]}
		if lighter.weight > heavier.weight {
			lighter, heavier = heavier, lighter
		}
	}
	return lighter
}

// withPartOf returns s extended by some of the first or some of the last buckets of slot, chosen so
// that its weight comes closest to half of total. Taking buckets only from one end ensures that
// each shard owns a single contiguous range of buckets in the slot.
func (s side) withPartOf(slot store.BucketSet, weights kv.Weights, total uint64) side {
	best, buckets := s, slices.Collect(slot.All)
	for range 2 {
		slices.Reverse(buckets)
		weight := s.weight
		for _, bucket := range buckets {
			if weight += weights.Of(bucket); (side{weight: weight}).fraction(total) > best.fraction(total) {
				part := slot.Intersection(store.BucketRange(min(bucket, buckets[0]), max(bucket, buckets[0])))
				best = side{s.buckets.Union(part), weight}
			}
		}
	}
	return best
}

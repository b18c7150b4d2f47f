package store

import (
	"encoding/binary"
	"slices"
)

// PlaceSet is an immutable set of buckets; "" is the empty set. It is a list of ranges in ascending
// order that neither overlap nor touch. Each range is stored as its first and last bucket, in two
// big-endian bytes each. So equal sets are equal strings. Entries and snapshots use the same bytes
// as the encoding.
type PlaceSet string

const rangeBytes = 4

// PlaceSetBuilder makes a set of ranges that are added in ascending order.
type PlaceSetBuilder struct{ b []byte }

// Add adds the buckets from first to last, inclusive. They must be above all buckets added before.
func (b *PlaceSetBuilder) Add(first, last Place) {
	if end := len(b.b) - 2; end > 0 && Place(binary.BigEndian.Uint16(b.b[end:]))+1 == first {
		binary.BigEndian.PutUint16(b.b[end:], uint16(last))
		return
	}
	b.b = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(b.b, uint16(first)), uint16(last))
}

// Set returns the set of all buckets that were added.
func (b *PlaceSetBuilder) Set() PlaceSet { return PlaceSet(b.b) }

// PlaceRange returns the buckets from first to last, inclusive. last must not be less than first.
func PlaceRange(first, last Place) PlaceSet {
	var set PlaceSetBuilder
	set.Add(first, last)
	return set.Set()
}

// AllPlaces returns the set of all buckets.
func AllPlaces() PlaceSet { return PlaceRange(0, PlaceCount-1) }

// WholeSlots returns all buckets of the given slots.
func WholeSlots(slots ...Slot) PlaceSet {
	var set PlaceSetBuilder
	for _, s := range slices.Compact(slices.Sorted(slices.Values(slots))) {
		set.Add(s.Place(0), s.Place(BucketCount-1))
	}
	return set.Set()
}

// bound returns the i-th boundary of the set. For an even i that is the first bucket of range i/2,
// and for an odd i it is one past the last bucket of that range.
func (set PlaceSet) bound(i int) int { return int(set[2*i])<<8 + int(set[2*i+1]) + i%2 }

func (set PlaceSet) bounds() int { return len(set) / 2 }

// isValid reports whether bytes read from an entry or a snapshot are a well-formed set.
func (set PlaceSet) isValid() bool {
	for i := 1; i < set.bounds(); i++ {
		if set.bound(i-1) >= set.bound(i) {
			return false
		}
	}
	return len(set)%rangeBytes == 0
}

// Has reports whether bucket p is in the set.
func (set PlaceSet) Has(p Place) bool {
	low, high := 0, set.bounds()
	for low < high { // count the boundaries at or below p; an odd count means that p is inside a range
		if middle := (low + high) / 2; set.bound(middle) <= int(p) {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low%2 == 1
}

// Len returns the number of buckets in the set.
func (set PlaceSet) Len() (n int) {
	for i := 0; i < set.bounds(); i += 2 {
		n += set.bound(i+1) - set.bound(i)
	}
	return n
}

// First returns the lowest bucket. The set must not be empty.
func (set PlaceSet) First() Place { return Place(set.bound(0)) }

// Ranges iterates over the first and last bucket of each range, in ascending order. Ranges are cut
// at slot boundaries.
func (set PlaceSet) Ranges(yield func(first, last Place) bool) {
	for i := 0; i < set.bounds(); i += 2 {
		for first, end := set.bound(i), set.bound(i+1); first < end; {
			next := min(end, (first/BucketCount+1)*BucketCount)
			if !yield(Place(first), Place(next-1)) {
				return
			}
			first = next
		}
	}
}

// All iterates over the buckets in ascending order.
func (set PlaceSet) All(yield func(Place) bool) {
	for first, last := range set.Ranges {
		for p := int(first); p <= int(last); p++ {
			if !yield(Place(p)) {
				return
			}
		}
	}
}

// Slots iterates over the slots that have a bucket in the set, in ascending order.
func (set PlaceSet) Slots(yield func(Slot) bool) {
	previous := -1
	for first := range set.Ranges {
		if s := first.Slot(); int(s) != previous {
			if previous = int(s); !yield(s) {
				return
			}
		}
	}
}

// Union returns the buckets that are in either set.
func (set PlaceSet) Union(other PlaceSet) PlaceSet {
	return set.combine(other, func(a, b bool) bool { return a || b })
}

// Intersection returns the buckets that are in both sets.
func (set PlaceSet) Intersection(other PlaceSet) PlaceSet {
	return set.combine(other, func(a, b bool) bool { return a && b })
}

// Without returns the buckets of set that are not in other.
func (set PlaceSet) Without(other PlaceSet) PlaceSet {
	return set.combine(other, func(a, b bool) bool { return a && !b })
}

// InSlot returns the buckets of the set that are in slot s.
func (set PlaceSet) InSlot(s Slot) PlaceSet {
	return set.Intersection(PlaceRange(s.Place(0), s.Place(BucketCount-1)))
}

// combine returns the buckets for which keeps returns true. It calls keeps once for each interval
// between consecutive boundaries of the two sets.
func (set PlaceSet) combine(other PlaceSet, keeps func(inSet, inOther bool) bool) PlaceSet {
	var result PlaceSetBuilder
	for at, i, j := 0, 0, 0; at < PlaceCount; {
		i, j = set.skipTo(at, i), other.skipTo(at, j)
		end := min(set.boundOrEnd(i), other.boundOrEnd(j))
		if keeps(i%2 == 1, j%2 == 1) {
			result.Add(Place(at), Place(end-1))
		}
		at = end
	}
	return result.Set()
}

// skipTo returns the index of the first boundary, starting at index i, that is above the given
// bucket.
func (set PlaceSet) skipTo(place, i int) int {
	for set.boundOrEnd(i) <= place {
		i++
	}
	return i
}

func (set PlaceSet) boundOrEnd(i int) int {
	if i == set.bounds() {
		return PlaceCount
	}
	return set.bound(i)
}

// CoversAllPlaces reports whether every bucket is in exactly one of the sets. For sets taken from
// views of all shards, false means that some views were taken before a split and others after it.
func CoversAllPlaces(sets []PlaceSet) bool {
	all, count := PlaceSet(""), 0
	for _, set := range sets {
		all, count = all.Union(set), count+set.Len()
	}
	return count == PlaceCount && all.Len() == PlaceCount
}

package store

import (
	"encoding/binary"
	"slices"
)

// PlaceSet is an immutable set of places; "" is the empty one. It is a list of ranges in ascending
// order that do not touch each other, each with its first and last place in two bytes, big-endian.
// So equal sets are equal strings. The same bytes are its encoding in entries and snapshots.
type PlaceSet string

const rangeBytes = 4

// PlaceSetBuilder makes a set of ranges that are added in ascending order.
type PlaceSetBuilder struct{ b []byte }

// Add adds the places from first to last. They must be above all that were added before.
func (b *PlaceSetBuilder) Add(first, last Place) {
	if end := len(b.b) - 2; end > 0 && Place(binary.BigEndian.Uint16(b.b[end:]))+1 == first {
		binary.BigEndian.PutUint16(b.b[end:], uint16(last))
		return
	}
	b.b = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(b.b, uint16(first)), uint16(last))
}

// Set returns all places that were added.
func (b *PlaceSetBuilder) Set() PlaceSet { return PlaceSet(b.b) }

// PlaceRange returns the places from first to last, which must not be lower.
func PlaceRange(first, last Place) PlaceSet {
	var set PlaceSetBuilder
	set.Add(first, last)
	return set.Set()
}

// AllPlaces returns the set of all places.
func AllPlaces() PlaceSet { return PlaceRange(0, PlaceCount-1) }

// WholeSlots returns all places of these slots.
func WholeSlots(slots ...Slot) PlaceSet {
	var set PlaceSetBuilder
	for _, s := range slices.Compact(slices.Sorted(slices.Values(slots))) {
		set.Add(s.Place(0), s.Place(BucketCount-1))
	}
	return set.Set()
}

// bound returns the first place of range i/2 for an even i, else the place after its last one.
func (set PlaceSet) bound(i int) int { return int(set[2*i])<<8 + int(set[2*i+1]) + i%2 }

func (set PlaceSet) bounds() int { return len(set) / 2 }

// isValid reports whether bytes from an entry or a snapshot are a set.
func (set PlaceSet) isValid() bool {
	for i := 1; i < set.bounds(); i++ {
		if set.bound(i-1) >= set.bound(i) {
			return false
		}
	}
	return len(set)%rangeBytes == 0
}

// Has reports whether a place is in the set.
func (set PlaceSet) Has(p Place) bool {
	low, high := 0, set.bounds()
	for low < high { // counts the bounds up to p
		if middle := (low + high) / 2; set.bound(middle) <= int(p) {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low%2 == 1
}

// Len returns the number of places in the set.
func (set PlaceSet) Len() (n int) {
	for i := 0; i < set.bounds(); i += 2 {
		n += set.bound(i+1) - set.bound(i)
	}
	return n
}

// First returns the lowest place of a set that is not empty.
func (set PlaceSet) First() Place { return Place(set.bound(0)) }

// Ranges is an iterator over the first and last place of each range, in ascending order. No range
// goes beyond its slot.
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

// All is an iterator over the places in ascending order.
func (set PlaceSet) All(yield func(Place) bool) {
	for first, last := range set.Ranges {
		for p := int(first); p <= int(last); p++ {
			if !yield(Place(p)) {
				return
			}
		}
	}
}

// Slots is an iterator over the slots with a place in the set, in ascending order.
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

// Union returns the places that are in either set.
func (set PlaceSet) Union(other PlaceSet) PlaceSet {
	return set.combine(other, func(a, b bool) bool { return a || b })
}

// Intersection returns the places that are in both sets.
func (set PlaceSet) Intersection(other PlaceSet) PlaceSet {
	return set.combine(other, func(a, b bool) bool { return a && b })
}

// Without returns the places of set that are not in other.
func (set PlaceSet) Without(other PlaceSet) PlaceSet {
	return set.combine(other, func(a, b bool) bool { return a && !b })
}

// InSlot returns the places of the set in one slot.
func (set PlaceSet) InSlot(s Slot) PlaceSet {
	return set.Intersection(PlaceRange(s.Place(0), s.Place(BucketCount-1)))
}

// combine walks from one bound of either set to the next.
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

// skipTo returns the first bound from i on that is above a place.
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

// CoversAllPlaces reports whether each place is in exactly one of the sets. Otherwise views of
// different shards were taken before and after a split.
func CoversAllPlaces(sets []PlaceSet) bool {
	all, count := PlaceSet(""), 0
	for _, set := range sets {
		all, count = all.Union(set), count+set.Len()
	}
	return count == PlaceCount && all.Len() == PlaceCount
}

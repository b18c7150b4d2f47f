package store

import (
	"encoding/binary"
	"slices"
)

// BucketSet is an immutable set of buckets; "" is the empty set. It is a list of ranges in
// ascending order that neither overlap nor touch. Each range is stored as its first and last
// bucket, in two big-endian bytes each. So equal sets are equal strings. Entries and snapshots use
// the same bytes as the encoding.
type BucketSet string

const rangeBytes = 4

// BucketSetBuilder makes a set of ranges that are added in ascending order.
type BucketSetBuilder struct{ b []byte }

// Add adds the buckets from first to last, inclusive. They must be above all buckets added before.
func (b *BucketSetBuilder) Add(first, last Bucket) {
	if end := len(b.b) - 2; end > 0 && Bucket(binary.BigEndian.Uint16(b.b[end:]))+1 == first {
		binary.BigEndian.PutUint16(b.b[end:], uint16(last))
		return
	}
	b.b = binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(b.b, uint16(first)), uint16(last))
}

// Set returns the set of all buckets that were added.
func (b *BucketSetBuilder) Set() BucketSet { return BucketSet(b.b) }

// BucketRange returns the buckets from first to last, inclusive. last must not be less than first.
func BucketRange(first, last Bucket) BucketSet {
	var set BucketSetBuilder
	set.Add(first, last)
	return set.Set()
}

// AllBuckets returns the set of all buckets.
func AllBuckets() BucketSet { return BucketRange(0, BucketCount-1) }

// WholeSlots returns all buckets of the given slots.
func WholeSlots(slots ...Slot) BucketSet {
	var set BucketSetBuilder
	for _, s := range slices.Compact(slices.Sorted(slices.Values(slots))) {
		set.Add(s.Bucket(0), s.Bucket(BucketsPerSlot-1))
	}
	return set.Set()
}

// bound returns the i-th boundary of the set. For an even i that is the first bucket of range i/2,
// and for an odd i it is one past the last bucket of that range.
func (set BucketSet) bound(i int) int { return int(set[2*i])<<8 + int(set[2*i+1]) + i%2 }

func (set BucketSet) bounds() int { return len(set) / 2 }

// isValid reports whether bytes read from an entry or a snapshot are a well-formed set.
func (set BucketSet) isValid() bool {
	for i := 1; i < set.bounds(); i++ {
		if set.bound(i-1) >= set.bound(i) {
			return false
		}
	}
	return len(set)%rangeBytes == 0
}

// Has reports whether bucket p is in the set.
func (set BucketSet) Has(p Bucket) bool {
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
func (set BucketSet) Len() (n int) {
	for i := 0; i < set.bounds(); i += 2 {
		n += set.bound(i+1) - set.bound(i)
	}
	return n
}

// First returns the lowest bucket. The set must not be empty.
func (set BucketSet) First() Bucket { return Bucket(set.bound(0)) }

// Ranges iterates over the first and last bucket of each range, in ascending order. Ranges are cut
// at slot boundaries.
func (set BucketSet) Ranges(yield func(first, last Bucket) bool) {
	for i := 0; i < set.bounds(); i += 2 {
		for first, end := set.bound(i), set.bound(i+1); first < end; {
			next := min(end, (first/BucketsPerSlot+1)*BucketsPerSlot)
			if !yield(Bucket(first), Bucket(next-1)) {
				return
			}
			first = next
		}
	}
}

// All iterates over the buckets in ascending order.
func (set BucketSet) All(yield func(Bucket) bool) {
	for first, last := range set.Ranges {
		for p := int(first); p <= int(last); p++ {
			if !yield(Bucket(p)) {
				return
			}
		}
	}
}

// Slots iterates over the slots that have a bucket in the set, in ascending order.
func (set BucketSet) Slots(yield func(Slot) bool) {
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
func (set BucketSet) Union(other BucketSet) BucketSet {
	return set.combine(other, func(a, b bool) bool { return a || b })
}

// Intersection returns the buckets that are in both sets.
func (set BucketSet) Intersection(other BucketSet) BucketSet {
	return set.combine(other, func(a, b bool) bool { return a && b })
}

// Without returns the buckets of set that are not in other.
func (set BucketSet) Without(other BucketSet) BucketSet {
	return set.combine(other, func(a, b bool) bool { return a && !b })
}

// InSlot returns the buckets of the set that are in slot s.
func (set BucketSet) InSlot(s Slot) BucketSet {
	return set.Intersection(BucketRange(s.Bucket(0), s.Bucket(BucketsPerSlot-1)))
}

// combine returns the buckets for which keeps returns true. It calls keeps once for each interval
// between consecutive boundaries of the two sets.
func (set BucketSet) combine(other BucketSet, keeps func(inSet, inOther bool) bool) BucketSet {
	var result BucketSetBuilder
	for at, i, j := 0, 0, 0; at < BucketCount; {
		i, j = set.skipTo(at, i), other.skipTo(at, j)
		end := min(set.boundOrEnd(i), other.boundOrEnd(j))
		if keeps(i%2 == 1, j%2 == 1) {
			result.Add(Bucket(at), Bucket(end-1))
		}
		at = end
	}
	return result.Set()
}

// skipTo returns the index of the first boundary, starting at index i, that is above the given
// bucket.
func (set BucketSet) skipTo(bucket, i int) int {
	for set.boundOrEnd(i) <= bucket {
		i++
	}
	return i
}

func (set BucketSet) boundOrEnd(i int) int {
	if i == set.bounds() {
		return BucketCount
	}
	return set.bound(i)
}

// CoversAllBuckets reports whether every bucket is in exactly one of the sets. For sets taken from
// views of all shards, false means that some views were taken before a split and others after it.
func CoversAllBuckets(sets []BucketSet) bool {
	all, count := BucketSet(""), 0
	for _, set := range sets {
		all, count = all.Union(set), count+set.Len()
	}
	return count == BucketCount && all.Len() == BucketCount
}

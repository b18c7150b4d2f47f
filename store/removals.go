package store

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
)

// Keys is one key, or all keys with a prefix.
type Keys struct {
	Start    []byte
	IsPrefix bool
}

// Has reports whether key is one of them.
func (k Keys) Has(key []byte) bool {
	return bytes.HasPrefix(key, k.Start) && (k.IsPrefix || len(key) == len(k.Start))
}

// mayHaveChanged reports false only if none of the keys has changed after the given revision. It
// works without the change log: a key that was written has a row with a later revision, and a key
// that was removed is covered by s.removals.
func (s *slotContent) mayHaveChanged(keys Keys, after Revision) bool {
	if after < s.removals.since {
		return true
	}
	rows := s.rows.iter()
	for more := rows.seek(keys.Start); more && keys.Has(rows.row().key()); more = rows.next() {
		if rows.row().revision() > after {
			return true
		}
		if !keys.IsPrefix {
			return false // the only key has existed unchanged since that revision
		}
	}
	return s.removals.mayHave(keys, after)
}

// removals summarizes, in bounded memory, which keys of a slot were removed and when. It may
// include keys that were not removed, but never omits a removed key. It is stored in snapshots, but
// digests do not cover it, because no write depends on it.
type removals struct {
	// since is the revision of the last change that restored a row from a backup. A restored row
	// keeps its old revision, so row revisions cannot show whether a key has changed after a
	// revision lower than since.
	since Revision
	// ranges shares its array with views, so existing elements must never be modified.
	ranges []removedRange
}

// removedRange says that some keys between first and last, inclusive, were removed at revision or
// earlier.
type removedRange struct {
	first, last string // cut to removedKeyBytes
	revision    Revision
}

// With these limits all 256 slots take 5.5 MB at most.
const (
	maxRemovedRanges = 128
	removedKeyBytes  = 64
)

func cutKey(key []byte) string { return string(key[:min(len(key), removedKeyBytes)]) }

func (r *removals) add(key []byte, revision Revision) {
	if len(r.ranges) == maxRemovedRanges {
		r.ranges = mergeRanges(r.ranges)
	}
	cut := cutKey(key)
	r.ranges = append(r.ranges, removedRange{cut, cut, revision})
}

func (r *removals) mayHave(keys Keys, after Revision) bool {
	start := cutKey(keys.Start)
	return slices.ContainsFunc(r.ranges, func(removed removedRange) bool {
		overlaps := (removed.first <= start && start <= removed.last) ||
			(keys.IsPrefix && strings.HasPrefix(removed.first, start))
		return overlaps && removed.revision > after
	})
}

// mergeRanges merges the given ranges into at most maxRemovedRanges/2 ranges that cover them all.
// It prefers to join neighbours that have a long common prefix. So no matter how many keys
// "session:..." are removed, a watch of "settings:" is not affected.
func mergeRanges(ranges []removedRange) []removedRange {
	ranges = slices.Clone(ranges)
	slices.SortFunc(ranges, func(a, b removedRange) int { return strings.Compare(a.first, b.first) })
	type gap struct{ index, commonBytes int } // the gap just before ranges[index]
	gaps, last := make([]gap, 0, maxRemovedRanges), ranges[0].last
	for i, r := range ranges {
		if r.first > last {
			gaps = append(gaps, gap{i, commonPrefixBytes(last, r.first)})
		}
		last = max(last, r.last)
	}
	slices.SortFunc(gaps, func(a, b gap) int { return cmp.Or(a.commonBytes-b.commonBytes, a.index-b.index) })
	startsRange := [maxRemovedRanges]bool{0: true}
	for _, kept := range gaps[:min(len(gaps), maxRemovedRanges/2-1)] {
		startsRange[kept.index] = true
	}
	merged := ranges[:0]
	for i, r := range ranges {
		if startsRange[i] {
			merged = append(merged, r)
		}
		joined := &merged[len(merged)-1]
		joined.last, joined.revision = max(joined.last, r.last), max(joined.revision, r.revision)
	}
	return merged
}

func commonPrefixBytes(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

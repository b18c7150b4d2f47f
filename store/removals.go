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

// mayHaveChanged reports false only if none of the keys has changed after a revision. It does not
// need the changes that the state machine keeps: a row that was stored has a later revision, and
// one that was removed is in the removals.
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
			return false // it has been there all the time
		}
	}
	return s.removals.mayHave(keys, after)
}

// removals says in bounded memory which keys of a slot were removed, and when. It may name too many
// keys, but never too few. It is in snapshots, but not in digests: no write depends on it.
type removals struct {
	// since is the last change that stored a row of a backup. Such a row has an old revision, so
	// nothing can be said about an earlier time.
	since Revision
	// Views share the array, so its elements never change.
	ranges []removedRange
}

// removedRange says that keys from first to last were removed, at revision or earlier.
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
		overlaps := removed.first <= start && start <= removed.last || keys.IsPrefix && strings.HasPrefix(removed.first, start)
		return overlaps && removed.revision > after
	})
}

// mergeRanges returns at most half of maxRemovedRanges that cover the given ones. It joins the
// neighbours with the longest common prefix. So any number of removed keys "session:..." do not
// concern a watch of "settings:".
func mergeRanges(ranges []removedRange) []removedRange {
	ranges = slices.Clone(ranges)
	slices.SortFunc(ranges, func(a, b removedRange) int { return strings.Compare(a.first, b.first) })
	type gap struct{ index, commonBytes int } // before ranges[index]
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

package model

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/store"
)

const (
	minute         = 60_000 // ms
	maxExpirations = 1000   // rows of each kind for each entry
)

// countTime adds what the stopwatch of the entry's own term has gained.
func (s *Shard) countTime(now store.Reading) {
	if now.Term != s.Term {
		return
	}
	counted := uint64(0)
	if s.stopwatch.Term == now.Term {
		counted = s.stopwatch.Elapsed
	}
	if now.Elapsed > counted {
		s.Elapsed, s.stopwatch = s.Elapsed+now.Elapsed-counted, now
	}
}

// expire removes rows at the beginning of an entry, and sets the wall clock.
func (s *Shard) expire(wallClock, limit uint64) {
	if limit == 0 || limit > maxExpirations {
		limit = maxExpirations
	}
	s.expireFirst(int(limit), func(key string) bool {
		end := s.Rows[key].Expires
		return 0 < end && end <= s.Elapsed && !s.isLocked(key)
	})
	if wallClock < s.wallClock { // hidden rows must not come back
		s.expireFirst(len(s.Rows), func(key string) bool { return s.isHidden(key) && s.Rows[key].Deadline > wallClock })
	}
	s.wallClock = wallClock
	s.expireFirst(int(limit), s.isHidden)
}

// expireFirst removes at most limit rows, in the order of slot, expiry and key.
func (s *Shard) expireFirst(limit int, isDue func(key string) bool) {
	due := keysWhere(s.expiring, isDue)
	slices.SortStableFunc(due, func(a, b string) int {
		x, y := s.Rows[a], s.Rows[b]
		return cmp.Or(cmp.Compare(slotOf(a), slotOf(b)), cmp.Compare(x.Expires, y.Expires), cmp.Compare(x.Deadline, y.Deadline))
	})
	for _, key := range due[:min(limit, len(due))] {
		s.remove(key, store.Expired)
	}
}

// isHidden reports whether a row is past its deadline, and so is absent for all commands and reads.
func (s *Shard) isHidden(key string) bool {
	end := s.Rows[key].Deadline
	return 0 < end && end <= s.wallClock && !s.isLocked(key)
}

// removeHidden removes the hidden rows that a command names.
func (s *Shard) removeHidden(c *store.Command) {
	keys := [][]byte{c.Key}
	if t := c.Transaction; t != nil {
		keys = slices.Concat(keys, UsedKeys(t), t.Keys)
	}
	for _, key := range keys {
		if s.isHidden(string(key)) {
			s.remove(string(key), store.Expired)
		}
	}
}

package model

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/store"
)

const (
	minute         = 60_000 // ms
	maxExpirations = 1000   // rows that one entry expires, counted separately for times to live and deadlines
)

// countTime advances the replicated clock by the time that the leader's stopwatch has gained since
// the last reading. A reading from another term than the entry's is ignored.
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

// expire removes the rows that are due, and sets the wall clock. It runs at the beginning of each
// entry.
func (s *Shard) expire(wallClock, limit uint64) {
	if limit == 0 || limit > maxExpirations {
		limit = maxExpirations
	}
	s.expireFirst(int(limit), func(key string) bool {
		end := s.Rows[key].Expires
		return 0 < end && end <= s.Elapsed && !s.isLocked(key)
	})
	if wallClock < s.wallClock { // the clock has gone back; remove the hidden rows that would otherwise reappear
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
		return cmp.Or(cmp.Compare(slotOf(a), slotOf(b)), cmp.Compare(x.Expires, y.Expires),
			cmp.Compare(x.Deadline, y.Deadline))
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

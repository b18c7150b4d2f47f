package store

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// A deadline is a time of the wall clock, in ms since 1970. The state machine compares it with
// Entry.Time, so the leader decides and all replicas agree. The rules:
//
//	D1  A row is absent from the first entry on whose time has reached its deadline. That may be
//	    the entry that stores it. A locked row stays until it is unlocked.
//	D2  An entry removes a limited number of such rows. It hides the rest: views leave them out,
//	    and a command removes those of its keys before it is executed.
//	D3  A row never comes back. An entry with an earlier time than the one before first removes
//	    all rows that it would not hide.
//	D4  Only the time of the present entry counts. So a clock that was far ahead has no effect on
//	    rows that are stored after it was corrected.

// deadlineBit marks the expiry of a row as a deadline. It is above maxTime, so in the tree of
// expiries these rows follow all that have a time to live.
const deadlineBit = 1 << 62

// splitExpiry returns Row.Expires and Row.Deadline for the expiry that a row stores.
func splitExpiry(expiry uint64) (expires, deadline uint64) {
	if expiry >= deadlineBit {
		return 0, expiry - deadlineBit
	}
	return expiry, 0
}

// expiryFor is the expiry of a row that the command stores now; 0: none.
func (st *state) expiryFor(c *Command) uint64 {
	if c.Deadline > 0 {
		return deadlineBit + min(c.Deadline, maxTime)
	}
	return st.expiryOf(c.TTL)
}

// isDue reports whether the row, which may be nil, has a deadline that the clock has reached.
func (r row) isDue(clock uint64) bool {
	return r != nil && r.expires() > deadlineBit && r.expires()-deadlineBit <= clock
}

// deadlinesAfter yields key and deadline of the unlocked rows with a later deadline, the earliest
// first.
func (s *slotContent) deadlinesAfter(clock uint64) func(yield func([]byte, uint64) bool) {
	return func(yield func([]byte, uint64) bool) {
		var start [expiryField]byte
		binary.BigEndian.PutUint64(start[:], deadlineBit+min(clock, maxTime)+1)
		rows := s.expiries.iter()
		for more := rows.seek(start[:]); more; more = rows.next() {
			key := rows.row().key()
			if !yield(key[expiryField:], binary.BigEndian.Uint64(key)-deadlineBit) {
				return
			}
		}
	}
}

// firstDeadlineAfter returns the first of deadlinesAfter; never if there is none.
func (s *slotContent) firstDeadlineAfter(clock uint64) (key []byte, deadline uint64) {
	for key, deadline := range s.deadlinesAfter(clock) {
		return key, deadline
	}
	return nil, never
}

// passDeadlines removes or hides all rows that are due at the present entry. limit is
// Entry.ExpiryLimit.
func (m *StateMachine) passDeadlines(limit uint64) {
	st, now := m.state, min(m.clock, maxTime)
	if now < st.hiddenUpTo { // D3
		m.removeDeadlines(now, st.hiddenUpTo, never)
	}
	st.hiddenUpTo = 0 // D4
	if now < st.nextDeadline {
		return
	}
	st.nextDeadline = m.removeDeadlines(0, now, min(cmp.Or(limit, MaxExpirations), MaxExpirations))
	if st.nextDeadline <= now { // D2
		st.hiddenUpTo = now
	}
}

// removeDeadlines removes at most limit rows with after < deadline <= upTo. It returns the earliest
// deadline above after that is left.
func (m *StateMachine) removeDeadlines(after, upTo, limit uint64) (next uint64) {
	next = never
	for s := range m.state.slots {
		slot := &m.state.slots[s]
		key, deadline := slot.firstDeadlineAfter(after)
		for ; deadline <= upTo && limit > 0; limit-- {
			m.remove(Slot(s), key, Expired)
			key, deadline = slot.firstDeadlineAfter(after)
		}
		next = min(next, deadline)
	}
	return next
}

// removeDueKeys removes the rows that a command names, if they are due and not locked.
func (m *StateMachine) removeDueKeys(c *Command) {
	if m.clock < m.state.nextDeadline || m.state.identity == nil {
		return
	}
	m.removeIfDue(c.Key)
	if t := c.Transaction; t != nil {
		t.keys(m.removeIfDue)
		for _, key := range t.Keys {
			m.removeIfDue(key)
		}
	}
}

func (m *StateMachine) removeIfDue(key []byte) {
	slot := SlotOf(key)
	if s := &m.state.slots[slot]; s.rows.get(key).isDue(m.clock) && !s.isLocked(key) {
		m.remove(slot, key, Expired)
	}
}

// hides reports whether a row is absent for readers, but not yet removed (D2).
func (v *View) hides(r row) bool {
	return v.hiddenUpTo > 0 && r.isDue(v.hiddenUpTo) && !v.slot(SlotOf(r.key())).isLocked(r.key())
}

// hiddenKeys yields the keys of the rows that the view hides.
func (v *View) hiddenKeys(yield func(key []byte) bool) {
	for s := 0; s < SlotCount && v.HasHiddenRows(); s++ {
		for key, deadline := range v.slot(Slot(s)).deadlinesAfter(0) {
			if deadline > v.hiddenUpTo {
				break
			}
			if !yield(key) {
				return
			}
		}
	}
}

// NextDeadlineBound returns a time, in ms since 1970, that is not later than the deadline of any
// unlocked row.
func (v *View) NextDeadlineBound() uint64 { return v.nextDeadline }

// HasHiddenRows reports whether the last entry has left rows that are past their deadline.
func (v *View) HasHiddenRows() bool { return v.hiddenUpTo > 0 }

// ShowsDueRow reports whether the view shows one of the keys although clock, in ms since 1970, has
// reached its deadline.
func (v *View) ShowsDueRow(clock uint64, keys ...[]byte) bool {
	if clock < v.nextDeadline && v.locks == 0 {
		return false
	}
	for _, key := range keys {
		if r := v.slot(SlotOf(key)).rows.get(key); r.isDue(clock) && !v.hides(r) {
			return true
		}
	}
	return false
}

// ShowsDueRowWhere is ShowsDueRow for all keys that match. It takes time in proportion to the
// number of rows that are locked, or have become due since the last entry.
func (v *View) ShowsDueRowWhere(clock uint64, matches func(key []byte) bool) bool {
	if clock < v.nextDeadline && v.locks == 0 {
		return false
	}
	for s := range SlotCount {
		for key, deadline := range v.slot(Slot(s)).deadlinesAfter(v.hiddenUpTo) {
			if deadline > clock {
				break
			}
			if matches(key) {
				return true
			}
		}
	}
	return slices.ContainsFunc(v.Locks(), func(l Lock) bool { return matches(l.Key) && v.ShowsDueRow(clock, l.Key) })
}

package store

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// A deadline is a wall-clock time, in ms since 1970, at which a row expires. The state machine
// compares deadlines with Entry.Time, so only the leader's clock matters and all replicas agree. A
// row is "due" when the time of the current entry has reached its deadline. The rules are:
//
//	D1  A row is absent starting with the first entry at which it is due, which may be the
//	    entry that stores it. A locked row stays until it is unlocked.
//	D2  An entry removes only a limited number of due rows and hides the rest. Views omit
//	    hidden rows, and a command removes the hidden rows of its keys before it executes.
//	D3  An expired row never reappears. If an entry's time is earlier than that of the previous
//	    entry, the entry first removes all hidden rows that are not due at the earlier time.
//	D4  Only the time of the current entry counts. So a clock that was far ahead has no effect
//	    on rows that are stored after the clock was corrected.

// deadlineBit marks a row's encoded expiry as a deadline. It is greater than maxTime, so in the
// expiry tree, rows with a deadline sort after all rows with a time to live.
const deadlineBit = 1 << 62

// splitExpiry decodes the expiry stored in a row into Row.Expires and Row.Deadline.
func splitExpiry(expiry uint64) (expires, deadline uint64) {
	if expiry >= deadlineBit {
		return 0, expiry - deadlineBit
	}
	return expiry, 0
}

// expiryFor returns the encoded expiry for a row that c stores now, or 0 if the row does not
// expire.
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

// deadlinesAfter yields the key and deadline of each unlocked row whose deadline is later than
// clock, earliest first.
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

// firstDeadlineAfter returns the first result of deadlinesAfter. If there is none, the deadline is
// the constant never.
func (s *slotContent) firstDeadlineAfter(clock uint64) (key []byte, deadline uint64) {
	for key, deadline := range s.deadlinesAfter(clock) {
		return key, deadline
	}
	return nil, never
}

// passDeadlines removes or hides all rows that are due at the current entry. limit is
// Entry.ExpiryLimit.
func (m *StateMachine) passDeadlines(limit uint64) {
	st, now := m.state, min(m.clock, maxTime)
	if now < st.hiddenUpTo { // D3: the clock went back, and hidden rows must not reappear
		m.removeDeadlines(now, st.hiddenUpTo, never)
	}
	st.hiddenUpTo = 0 // D4: the times of earlier entries no longer count
	if now < st.nextDeadline {
		return
	}
	st.nextDeadline = m.removeDeadlines(0, now, min(cmp.Or(limit, MaxExpirations), MaxExpirations))
	if st.nextDeadline <= now { // D2: hide the due rows that exceeded the limit
		st.hiddenUpTo = now
	}
}

// removeDeadlines removes at most limit rows with after < deadline <= upTo. It returns the earliest
// remaining deadline that is later than after.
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

// NextDeadlineBound returns a lower bound for the deadlines of all unlocked rows, in ms since 1970.
func (v *View) NextDeadlineBound() uint64 { return v.nextDeadline }

// HasHiddenRows reports whether the view has rows that are past their deadline but not yet removed.
func (v *View) HasHiddenRows() bool { return v.hiddenUpTo > 0 }

// ShowsDueRow reports whether any of the keys is still visible in the view although clock, in ms
// since 1970, has reached the key's deadline.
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

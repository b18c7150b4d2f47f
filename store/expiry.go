package store

import (
	"cmp"
	"encoding/binary"
	"math"
)

// A row with a time to live is removed by the first log entry whose time has reached the row's
// expiry. Until then every reader sees the row, so the removal happens at a single point in the
// order of operations, and every replica removes the same rows at the same entry. Times here are
// the state machine's elapsed time; see clock.go. deadline.go has the rules for rows that expire by
// the wall clock.

// MaxExpirations bounds the rows that expire in one entry, so that other writes do not wait long if
// very many are due at the same time. The next entries remove the rest.
const MaxExpirations = 1000

// expiryOf returns the expiry of a row that is written now with a time to live of ttl ms. It
// returns 0, meaning no expiry, if ttl is 0.
func (st *state) expiryOf(ttl uint64) uint64 {
	if ttl == 0 {
		return 0
	}
	return min(st.time+min(ttl, maxTime), maxTime)
}

// Each slot has a tree of the rows that expire, in the order of their expiry. Its keys are the
// expiry (8 bytes, big-endian) and the key of the row. Snapshots do not contain it.

func (st *state) addExpiry(s *slotContent, r row) {
	*s.expiries.locate(expiryKey(r)) = expiryRow(r)
	if _, deadline := splitExpiry(r.expires()); deadline > 0 {
		st.nextDeadline = min(st.nextDeadline, deadline)
		return
	}
	st.nextExpiry = min(st.nextExpiry, r.expires())
}

func (s *slotContent) removeExpiry(r row) { s.expiries.delete(expiryKey(r)) }

func expiryKey(r row) []byte {
	return append(binary.BigEndian.AppendUint64(make([]byte, 0, expiryField+len(r.key())), r.expires()), r.key()...)
}

// expiryRow returns the entry for r in the expiry tree. It is a minimal row: an unused digest and
// type, followed by the key.
func expiryRow(r row) row {
	key := expiryKey(r)
	entry := make(row, rowHead-1, rowHead-1+numberBytes(uint64(len(key)))+len(key))
	return appendBytes(entry, key)
}

// firstExpiry returns the key and expiry of the row whose time to live ends first. If there is no
// such row, the expiry is the constant never.
func (s *slotContent) firstExpiry() (key []byte, expires uint64) {
	first := s.expiries.first()
	if first == nil || binary.BigEndian.Uint64(first.key()) >= deadlineBit {
		return nil, never
	}
	return first.key()[expiryField:], binary.BigEndian.Uint64(first.key())
}

// never is later than all times.
const never = math.MaxUint64

// expire removes rows whose time to live has ended, in order of slot and then of expiry. limit is
// Entry.ExpiryLimit.
func (m *StateMachine) expire(limit uint64) {
	st := m.state
	if st.time < st.nextExpiry { // nextExpiry is only a lower bound, because its row may have been replaced
		return
	}
	left := min(cmp.Or(limit, MaxExpirations), MaxExpirations)
	st.nextExpiry = never
	for s := range st.slots {
		slot := &st.slots[s]
		key, expires := slot.firstExpiry()
		for ; expires <= st.time && left > 0; left-- {
			m.remove(Slot(s), key, Expired)
			key, expires = slot.firstExpiry()
		}
		st.nextExpiry = min(st.nextExpiry, expires)
	}
}

// NextExpiryBound returns a time of the state machine before which no row's time to live ends.
func (v *View) NextExpiryBound() uint64 { return v.nextExpiry }

// HasOverdueRows reports whether the view may have expired rows that the last entry did not remove.
func (v *View) HasOverdueRows() bool { return v.nextExpiry <= v.time || v.HasHiddenRows() }

// NextExpiry returns the state machine time at which the next time to live ends, or math.MaxUint64
// if no row has one. The row is removed by the first entry that reaches that time.
func (v *View) NextExpiry() uint64 {
	at := uint64(never)
	for s := range SlotCount {
		_, expires := v.slot(Slot(s)).firstExpiry()
		at = min(at, expires)
	}
	return at
}

// TimeAt returns the time that the state machine would have after applying an entry of the view's
// term with the stopwatch reading r.
func (v *View) TimeAt(r Reading) uint64 {
	p := v.position
	p.advance(p.term, r)
	return p.time
}

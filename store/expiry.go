package store

import (
	"cmp"
	"encoding/binary"
	"math"
)

// A row with a time to live is removed by the first log entry whose time has reached its expiry.
// Until then every reader sees it, so the removal has one place in the order of operations. Each
// replica removes the same rows at the same entry. The time is that of the state machine: see
// clock.go. deadline.go has the rules for rows that expire by the wall clock.

// MaxExpirations bounds the rows that expire in one entry, so that other writes do not wait long if
// very many are due at the same time. The next entries remove the rest.
const MaxExpirations = 1000

// expiryOf is the expiry of a row that is written now with a time to live in ms; 0: none.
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

// expiryRow has only what a tree needs: a place for a digest and a type, and the key.
func expiryRow(r row) row {
	key := expiryKey(r)
	entry := make(row, rowHead-1, rowHead-1+numberBytes(uint64(len(key)))+len(key))
	return appendBytes(entry, key)
}

// firstExpiry returns the row whose time to live ends first, and when; never if there is none.
func (s *slotContent) firstExpiry() (key []byte, expires uint64) {
	first := s.expiries.first()
	if first == nil || binary.BigEndian.Uint64(first.key()) >= deadlineBit {
		return nil, never
	}
	return first.key()[expiryField:], binary.BigEndian.Uint64(first.key())
}

// never is later than all times.
const never = math.MaxUint64

// expire removes rows that are due: of the lowest slots first, and there the earliest first.
// limit is Entry.ExpiryLimit.
func (m *StateMachine) expire(limit uint64) {
	st := m.state
	if st.time < st.nextExpiry { // may be too early: the row may have been replaced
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

// NextExpiryBound returns a time of the state machine before which no row expires.
func (v *View) NextExpiryBound() uint64 { return v.nextExpiry }

// HasOverdueRows reports whether the last entry may have left rows that were due.
func (v *View) HasOverdueRows() bool { return v.nextExpiry <= v.time || v.HasHiddenRows() }

// NextExpiry returns the time of the state machine at which the next row expires; the highest
// number if none does. The next entry removes what is due.
func (v *View) NextExpiry() uint64 {
	at := uint64(never)
	for s := range SlotCount {
		_, expires := v.slot(Slot(s)).firstExpiry()
		at = min(at, expires)
	}
	return at
}

// TimeAt returns the time that the state machine has after an entry of the view's term with this
// reading.
func (v *View) TimeAt(r Reading) uint64 {
	p := v.position
	p.advance(p.term, r)
	return p.time
}

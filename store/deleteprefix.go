package store

import "strings"

// PrefixDeletion says which rows CommandDeletePrefix removes: at most MaxPrefixDeletions, in the
// order of their keys. If there may be more, Result.LastKey is where the next command goes on.
type PrefixDeletion struct {
	Prefix string
	Above  string   // only keys above this one; "": from the first
	Places PlaceSet // only in these; the shard must own them all
}

// MaxPrefixDeletions bounds the rows that one command removes, so that other writes do not wait
// long.
const MaxPrefixDeletions = 1000

func appendPrefixDeletion(dst []byte, d *PrefixDeletion) []byte {
	if d == nil {
		d = new(PrefixDeletion)
	}
	dst = appendBytes(appendBytes(dst, d.Prefix), d.Above)
	return appendBytes(dst, d.Places)
}

func decodePrefixDeletion(c *cursor) *PrefixDeletion {
	return &PrefixDeletion{Prefix: c.string(), Above: c.string(), Places: c.places()}
}

// includes reports whether a key that has the prefix is meant.
func (d *PrefixDeletion) includes(key []byte) bool {
	return string(key) > d.Above && d.Places.Has(PlaceOf(key))
}

// deletePrefix removes rows by prefix. If the shard does not own one of the places, it removes
// none.
func (m *StateMachine) deletePrefix(d *PrefixDeletion) Result {
	if foreign := d.Places.Without(m.state.ownership.places); foreign != "" {
		return m.state.notOwner(foreign.First())
	}
	r := Result{Code: OK, Epoch: m.state.epoch}
	rows := m.state.firstRows(d, MaxPrefixDeletions)
	last := "" // of this piece; "": no bound
	if len(rows) == MaxPrefixDeletions {
		last = string(rows[len(rows)-1].key())
	}
	if m.state.locksKeyOf(d, last) {
		r.Code = Locked
		return r
	}
	for _, row := range rows {
		why := Expired
		if !row.isDue(m.clock) {
			why = Removed
			r.Count++
		}
		m.remove(SlotOf(row.key()), row.key(), why)
	}
	r.LastKey = last
	return r
}

// locksKeyOf reports whether a transaction holds a key that the deletion means, up to last. The key
// may be absent still: another shard may have finished its part of the transaction already.
func (st *state) locksKeyOf(d *PrefixDeletion, last string) (found bool) {
	if st.locks == 0 {
		return false
	}
	for slot := range d.Places.Slots {
		st.slots[slot].locks.scan(func(r row) bool {
			key := string(r.key())
			found = found || strings.HasPrefix(key, d.Prefix) && d.includes(r.key()) && (last == "" || key <= last)
			return !found
		})
	}
	return found
}

// firstRows returns the first rows that a deletion means, at most limit, in the order of their
// keys.
func (st *state) firstRows(d *PrefixDeletion, limit int) (found []row) {
	keys := Selection{Prefix: []byte(d.Prefix), After: []byte(d.Above)}
	m := mergeRows(keys.Range(), false, func(yield func(*rowTree) bool) {
		for slot := range d.Places.Slots {
			if !yield(&st.slots[slot].rows) {
				return
			}
		}
	})
	for ; len(m.heap) > 0 && len(found) < limit; m.advance() {
		if d.includes(m.heap[0].key) {
			found = append(found, m.heap[0].row)
		}
	}
	return found
}

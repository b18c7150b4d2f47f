package store

import "strings"

// PrefixDeletion selects the rows that CommandDeletePrefix removes. One command removes at most
// MaxPrefixDeletions rows, in key order. If more rows may remain, Result.LastKey is the value of
// Above for the next command.
type PrefixDeletion struct {
	Prefix  string
	Above   string    // only keys greater than this are removed; "" starts at the first key
	Buckets BucketSet // only keys in these buckets are removed; the shard must own them all
}

// MaxPrefixDeletions bounds the rows that one command removes, so that other writes do not wait
// long.
const MaxPrefixDeletions = 1000

func appendPrefixDeletion(dst []byte, d *PrefixDeletion) []byte {
	if d == nil {
		d = new(PrefixDeletion)
	}
	dst = appendBytes(appendBytes(dst, d.Prefix), d.Above)
	return appendBytes(dst, d.Buckets)
}

func decodePrefixDeletion(c *cursor) *PrefixDeletion {
	return &PrefixDeletion{Prefix: c.string(), Above: c.string(), Buckets: c.buckets()}
}

// includes reports whether the deletion covers key, which must have the prefix.
func (d *PrefixDeletion) includes(key []byte) bool {
	return string(key) > d.Above && d.Buckets.Has(BucketOf(key))
}

// deletePrefix executes CommandDeletePrefix. It removes nothing unless the shard owns all of the
// requested buckets.
func (m *StateMachine) deletePrefix(d *PrefixDeletion) Result {
	if foreign := d.Buckets.Without(m.state.ownership.buckets); foreign != "" {
		return m.state.notOwner(foreign.First())
	}
	r := Result{Code: OK, Epoch: m.state.epoch}
	rows := m.state.firstRows(d, MaxPrefixDeletions)
	last := "" // the last key that this command covers, or "" if it covers all remaining keys
	if len(rows) == MaxPrefixDeletions {
		last = string(rows[len(rows)-1].key())
	}
	if m.state.hasLockInDeletion(d, last) {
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

// hasLockInDeletion reports whether a transaction has locked a key that the deletion covers, up to
// and including last. A lock counts even if its key does not exist yet, because the transaction may
// already have taken effect in another shard.
func (st *state) hasLockInDeletion(d *PrefixDeletion, last string) (found bool) {
	if st.locks == 0 {
		return false
	}
	for slot := range d.Buckets.Slots {
		st.slots[slot].locks.scan(func(r row) bool {
			key := string(r.key())
			found = found || (strings.HasPrefix(key, d.Prefix) && d.includes(r.key()) && (last == "" || key <= last))
			return !found
		})
	}
	return found
}

// firstRows returns the first limit rows that the deletion covers, in key order.
func (st *state) firstRows(d *PrefixDeletion, limit int) (found []row) {
	keys := Selection{Prefix: []byte(d.Prefix), After: []byte(d.Above)}
	m := mergeRows(keys.Range(), false, func(yield func(*rowTree) bool) {
		for slot := range d.Buckets.Slots {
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

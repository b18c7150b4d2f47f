package store

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"strings"
)

func (m *model) remove(key string) {
	delete(m.rows, key)
	m.revisions[m.slot(key)]++
}

// expire sorts all rows that are due by slot, expiry and key, and removes the first ones.
func (m *model) expire(limit uint64) {
	var due []string
	for key, row := range m.rows {
		if _, locked := m.locks[key]; !locked && row.Expires > 0 && row.Expires <= m.time {
			due = append(due, key)
		}
	}
	slices.SortFunc(due, func(a, b string) int {
		return cmp.Or(cmp.Compare(m.slot(a), m.slot(b)), cmp.Compare(m.rows[a].Expires, m.rows[b].Expires), strings.Compare(a, b))
	})
	if limit > 0 && limit < uint64(len(due)) {
		due = due[:limit]
	}
	for _, key := range due[:min(len(due), MaxExpirations)] {
		m.remove(key)
	}
}

// increment adds with big numbers.
func (m *model) increment(c Command, r Result, old Row, present bool) Result {
	if !present {
		old.Value = []byte("0")
	}
	number, ok := new(big.Int).SetString(string(old.Value), 10)
	r.Revision = old.Revision
	if !ok || !number.IsInt64() {
		r.Code = NotANumber
		return r
	}
	if number.Add(number, big.NewInt(c.Step)); !number.IsInt64() {
		r.Code = OutOfRange
		return r
	}
	r.Code, r.Number = Incremented, number.Int64()
	return r
}

func (m *model) deletePrefix(d PrefixDeletion) Result {
	r := Result{Code: OK, Epoch: m.epoch}
	for s := range d.Slots.All() {
		if o := m.ownership[s]; !o.Owned {
			return Result{Code: NotOwner, Slot: s, Shard: o.MovedTo, Epoch: m.epoch}
		}
	}
	for key := range m.locks { // the model has fewer than MaxPrefixDeletions keys
		if d.Slots.Has(m.slot(key)) && strings.HasPrefix(key, d.Prefix) && key > d.Above {
			return Result{Code: Locked, Epoch: m.epoch}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(m.rows)) {
		if d.Slots.Has(m.slot(key)) && strings.HasPrefix(key, d.Prefix) && key > d.Above {
			m.endRestore(m.slot(key))
			m.remove(key)
			if r.Count++; r.Count == MaxPrefixDeletions {
				r.LastKey = key
				break
			}
		}
	}
	return r
}

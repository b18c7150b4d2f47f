package store

import (
	"bytes"
	"slices"
)

// Scan calls fn for each selected row of this shard, in order, until fn returns false. Keys that
// share a common prefix (see Selection.Delimiter) produce a single call with that prefix and the
// zero Row, and Scan skips over them without reading them. fn may keep the key; the value is read
// only.
func (v *View) Scan(s Selection, fn func(key []byte, row Row) bool) {
	m := mergeRows(s.Range(), s.Reverse, func(yield func(*rowTree) bool) {
		for slot := range SlotCount {
			if rows := &v.slot(Slot(slot)).rows; rows.Len() > 0 && !yield(rows) {
				return
			}
		}
	})
	for more := true; more && len(m.heap) > 0; {
		first := m.heap[0]
		switch common := s.CommonPrefix(first.key); {
		case v.hides(first.row):
			m.advance()
		case common != nil:
			more, s.After = fn(bytes.Clone(common), Row{}), common
			m.skipTo(s.Range())
		default:
			more = fn(bytes.Clone(first.key), first.row.public())
			m.advance()
		}
	}
}

// Count returns the number of keys that Scan would find in a range. Unlike View.Keys, it excludes
// rows that are past their deadline but not yet removed. Apart from those, it reads only the rows
// at the two ends of the range.
func (v *View) Count(keys KeyRange) (count uint64) {
	for s := range SlotCount {
		count += uint64(v.slot(Slot(s)).rows.count(keys))
	}
	for key := range v.hiddenKeys {
		if keys.Has(key) {
			count--
		}
	}
	return count
}

// MayHaveChanged reports false only if no selected key was stored, removed or hidden after the
// given revision of this shard. It covers the buckets that the shard owns now.
func (v *View) MayHaveChanged(s Selection, after Revision) bool {
	keys := s.Range()
	for key := range v.hiddenKeys { // hidden rows appear in the change log only once they are removed
		if keys.Has(key) {
			return true
		}
	}
	changes, complete := v.ChangesSince(after, Keys{Start: s.Prefix, IsPrefix: true}, v.Buckets())
	return !complete || slices.ContainsFunc(changes, func(c *Change) bool { return keys.Has(c.Key()) })
}

// scanner is the position of a scan in one slot.
type scanner struct {
	key  []byte
	row  row
	iter rowIter
}

// merge yields the rows of several slots in order. A key is in one slot only.
type merge struct {
	keys    KeyRange
	reverse bool
	heap    []*scanner // a binary heap of the scanners that still have rows, with the next row on top
}

func mergeRows(keys KeyRange, reverse bool, trees func(yield func(*rowTree) bool)) *merge {
	m := &merge{keys: keys, reverse: reverse}
	for rows := range trees {
		if sc := (&scanner{iter: rows.iter()}); m.seek(sc) {
			m.heap = append(m.heap, sc)
		}
	}
	for i := len(m.heap)/2 - 1; i >= 0; i-- {
		m.down(i)
	}
	return m
}

// seek moves a scanner to its first row. It reports false if there is none.
func (m *merge) seek(sc *scanner) bool {
	if m.reverse {
		return sc.iter.seekBelow(m.keys.end) && m.load(sc)
	}
	return sc.iter.seek(m.keys.start) && m.load(sc)
}

// load copies the iterator's current row and key into sc. It reports false if the row is outside
// the range.
func (m *merge) load(sc *scanner) bool {
	sc.row = sc.iter.row()
	sc.key = sc.row.key()
	return m.keys.Has(sc.key)
}

// advance moves on by one row.
func (m *merge) advance() {
	if first := m.heap[0]; m.reverse {
		m.reorder(first.iter.previous() && m.load(first))
	} else {
		m.reorder(first.iter.next() && m.load(first))
	}
}

// skipTo narrows the range to rest, a later part of it. Only scanners that are positioned before
// rest have to seek.
func (m *merge) skipTo(rest KeyRange) {
	for m.keys = rest; len(m.heap) > 0 && !rest.Has(m.heap[0].key); {
		m.reorder(m.seek(m.heap[0]))
	}
}

// reorder restores the heap after its first scanner has moved.
func (m *merge) reorder(hasRow bool) {
	if !hasRow {
		last := len(m.heap) - 1
		m.heap[0] = m.heap[last]
		m.heap = m.heap[:last]
	}
	m.down(0)
}

func (m *merge) down(i int) {
	for h := m.heap; ; {
		first := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(h); child++ {
			if (bytes.Compare(h[child].key, h[first].key) < 0) != m.reverse {
				first = child
			}
		}
		if first == i {
			return
		}
		h[i], h[first] = h[first], h[i]
		i = first
	}
}

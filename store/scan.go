package store

import "bytes"

// Scan calls fn for each row whose key starts with prefix and is greater than after, in ascending
// order of the keys, until fn returns false. It covers all keys that this shard owns. With
// after nil it starts at the first key. fn can keep the key; the value is read only.
func (v *View) Scan(prefix, after []byte, fn func(key []byte, row Row) bool) {
	start := prefix
	if bytes.Compare(after, start) > 0 {
		start = after
	}
	h := mergeRows(prefix, start, func(yield func(*rowTree) bool) {
		for s := range SlotCount {
			if !yield(&v.slot(Slot(s)).rows) {
				return
			}
		}
	})
	if after != nil {
		for len(h) > 0 && bytes.Compare(h[0].key, after) <= 0 {
			h = h.advance(prefix)
		}
	}
	for len(h) > 0 {
		if !v.hides(h[0].row) && !fn(bytes.Clone(h[0].key), h[0].row.public()) {
			return
		}
		h = h.advance(prefix)
	}
}

// scanner is the position of a scan in one slot.
type scanner struct {
	key  []byte
	row  row
	iter rowIter
}

// load takes the current row of the iterator. It reports false if its key does not have the prefix.
func (s *scanner) load(prefix []byte) bool {
	s.row = s.iter.row()
	s.key = s.row.key()
	return bytes.HasPrefix(s.key, prefix)
}

// merge is a binary heap of scanners, the smallest key first. A key is in one slot only.
type merge []*scanner

// mergeRows begins at the first key that has the prefix and is not less than start.
func mergeRows(prefix, start []byte, trees func(yield func(*rowTree) bool)) merge {
	var h merge
	for rows := range trees {
		sc := &scanner{iter: rows.iter()}
		if sc.iter.seek(start) && sc.load(prefix) {
			h = append(h, sc)
		}
	}
	for i := len(h)/2 - 1; i >= 0; i-- {
		h.down(i)
	}
	return h
}

// advance moves the first scanner to its next row, or removes it if there is none.
func (h merge) advance(prefix []byte) merge {
	if !h[0].iter.next() || !h[0].load(prefix) {
		last := len(h) - 1
		h[0] = h[last]
		h = h[:last]
	}
	h.down(0)
	return h
}

func (h merge) down(i int) {
	for {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(h); child++ {
			if bytes.Compare(h[child].key, h[least].key) < 0 {
				least = child
			}
		}
		if least == i {
			return
		}
		h[i], h[least] = h[least], h[i]
		i = least
	}
}

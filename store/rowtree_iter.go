package store

import "slices"

// rowIter iterates over the rows of a tree in the order of the keys. The tree must not change
// meanwhile.
type rowIter struct {
	root *rowNode
	path []rowStep // from the root to the current row
}

// rowStep is a position in a node: row or child i.
type rowStep struct {
	n *rowNode
	i int
}

// iter returns an iterator that has no row yet: call seek first.
func (t *rowTree) iter() rowIter { return rowIter{root: t.root} }

// seek moves to the first row whose key is not less than start. It reports false if there is none.
func (it *rowIter) seek(start []byte) bool {
	if it.root == nil {
		return false
	}
	it.descend(start, false)
	it.path[len(it.path)-1].i--
	return it.next()
}

// seekBelow moves to the last row whose key is less than end, or to the very last row if end is
// nil. It reports false if there is no such row.
func (it *rowIter) seekBelow(end []byte) bool {
	if it.root == nil {
		return false
	}
	it.descend(end, end == nil)
	return it.previous()
}

// usualDepth is enough for some 100,000 rows in one slot.
const usualDepth = 5

// descend sets the path to the position where key is or would be inserted. If toEnd is true, it
// sets the path to just after the last row instead.
func (it *rowIter) descend(key []byte, toEnd bool) {
	n := it.root
	for it.path = slices.Grow(it.path[:0], usualDepth); !n.isLeaf(); {
		i := n.count - 1
		if !toEnd {
			i = n.bounds.search(key)
		}
		it.path, n = append(it.path, rowStep{n, i}), n.children[i]
	}
	i := n.count
	if !toEnd {
		i = n.search(key)
	}
	it.path = append(it.path, rowStep{n, i})
}

// previous moves to the row before. It reports false if there is none.
func (it *rowIter) previous() bool {
	level := len(it.path) - 1
	for it.path[level].i == 0 {
		if level--; level < 0 {
			return false
		}
	}
	for it.path[level].i--; level+1 < len(it.path); level++ {
		n := it.path[level].n.children[it.path[level].i]
		if it.path[level+1] = (rowStep{n, n.count - 1}); n.isLeaf() {
			n.prefetch()
		}
	}
	return true
}

// next moves to the next row. It reports false if there is none.
func (it *rowIter) next() bool {
	level := len(it.path) - 1
	for it.path[level].i+1 == it.path[level].n.count {
		if level--; level < 0 {
			return false
		}
	}
	for it.path[level].i++; level+1 < len(it.path); level++ {
		n := it.path[level].n.children[it.path[level].i]
		if it.path[level+1] = (rowStep{n, 0}); n.isLeaf() {
			n.prefetch()
		}
	}
	return true
}

// row returns the current row. The last move must have returned true.
func (it *rowIter) row() row {
	at := it.path[len(it.path)-1]
	return at.n.rows[at.i]
}

// scan calls fn for each row in ascending order of the keys, until it returns false.
func (t *rowTree) scan(fn func(row) bool) {
	it := t.iter()
	for more := it.seek(nil); more; more = it.next() {
		if !fn(it.row()) {
			return
		}
	}
}

// count returns the number of rows in a range.
func (t *rowTree) count(keys KeyRange) int {
	if t.root == nil || (len(keys.start) == 0 && keys.end == nil) {
		return t.Len()
	}
	return t.root.countRows(keys)
}

func (n *rowNode) countRows(keys KeyRange) (count int) {
	if n.isLeaf() {
		if count = n.count; keys.end != nil {
			count = n.search(keys.end)
		}
		if keys.start != nil {
			count -= n.search(keys.start)
		}
		return max(count, 0)
	}
	first, last := n.bounds.search(keys.start), n.count-1
	if keys.end != nil {
		last = n.bounds.search(keys.end)
	}
	for i := first; i <= last; i++ {
		var inChild KeyRange // children between first and last are entirely in the range
		if i == first {
			inChild.start = keys.start
		}
		if i == last {
			inChild.end = keys.end
		}
		count += n.children[i].countRows(inChild)
	}
	return count
}

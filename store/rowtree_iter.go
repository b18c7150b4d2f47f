package store

// rowIter iterates over the rows of a tree in ascending order of the keys. The tree must not change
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
	n := it.root
	if n == nil {
		return false
	}
	for it.path = it.path[:0]; !n.isLeaf(); {
		i := n.bounds.search(start)
		it.path, n = append(it.path, rowStep{n, i}), n.children[i]
	}
	it.path = append(it.path, rowStep{n, n.search(start) - 1})
	return it.next()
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

// row returns the current row. The last seek or next must have returned true.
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

package store

// rowIter iterates over the rows of a tree in ascending order of the keys. The tree must not change
// meanwhile.
type rowIter struct {
	root *rowNode
	path []rowStep // from the root to the current row
}

// rowStep is a position in a node: row i, or the child before it.
type rowStep struct {
	n *rowNode
	i int
}

// iter returns an iterator that has no row yet: call seek first.
func (t *rowTree) iter() rowIter { return rowIter{root: t.root} }

// seek moves to the first row whose key is not less than start. It reports false if there is none.
func (it *rowIter) seek(start []byte) bool {
	it.path = it.path[:0]
	for n := it.root; n != nil; {
		i, found := n.search(start)
		it.path = append(it.path, rowStep{n, i})
		if found {
			return true
		}
		if n.children == nil {
			break
		}
		n = n.children[i]
	}
	return it.ascend()
}

// next moves to the next row. It reports false if there is none.
func (it *rowIter) next() bool {
	at := &it.path[len(it.path)-1]
	at.i++
	if at.n.children == nil {
		return it.ascend()
	}
	for n := at.n.children[at.i]; ; n = n.children[0] {
		it.path = append(it.path, rowStep{n, 0})
		if n.children == nil {
			n.prefetch()
			return true
		}
	}
}

// ascend leaves the nodes without further rows. It reports false at the end of the tree.
func (it *rowIter) ascend() bool {
	for len(it.path) > 0 {
		if at := it.path[len(it.path)-1]; at.i < at.n.count {
			return true
		}
		it.path = it.path[:len(it.path)-1]
	}
	return false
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

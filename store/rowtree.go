package store

import "slices"

// rowTree is the ordered map of a slot's rows: a B+ tree that is copied on write by generations.
// Only the state machine sees the nodes of the current generation, so it changes them in place; it
// copies older nodes first. freeze starts a new generation. So a node is copied at most once for
// each published view, however many writes change it.
//
// Rows are in the leaves only, so that the copy of an inner node is small: these copies are most of
// the garbage of a put. Only the state machine changes a tree; the result of freeze is read only.
type rowTree struct {
	root       *rowNode
	rows       int
	generation uint64
	// tail is the rightmost leaf if the latest locate in this generation ended there, and nil
	// otherwise. It lets rows that arrive in ascending order, as from a snapshot, be appended
	// without a search.
	tail *rowNode
}

// Len returns the number of rows.
func (t *rowTree) Len() int { return t.rows }

// freeze returns an immutable copy of the tree, in O(1).
func (t *rowTree) freeze() rowTree {
	t.tail = nil
	frozen := *t
	t.generation++
	return frozen
}

// fork returns a tree with the same rows that another state machine can change. The tree must be
// the result of freeze.
func (t *rowTree) fork() rowTree {
	forked := *t
	forked.generation++
	return forked
}

// get returns the row of key, nil if there is none.
func (t *rowTree) get(key []byte) row {
	n := t.root
	if n == nil {
		return nil
	}
	for !n.isLeaf() {
		n = n.children[n.bounds.search(key)]
	}
	if i := n.find(key); i >= 0 {
		return n.rows[i]
	}
	return nil
}

// first returns the row with the smallest key, nil if the tree is empty.
func (t *rowTree) first() row {
	n := t.root
	if n == nil {
		return nil
	}
	for !n.isLeaf() {
		n = n.children[0]
	}
	return n.rows[0]
}

// last returns the row with the greatest key, nil if the tree is empty.
func (t *rowTree) last() row {
	n := t.root
	if n == nil {
		return nil
	}
	for !n.isLeaf() {
		n = n.children[n.count-1]
	}
	return n.rows[n.count-1]
}

// writable makes *p a node that the current generation may change, and returns it.
func (t *rowTree) writable(p **rowNode) *rowNode {
	if n := *p; n.generation != t.generation {
		c := newRowNode(t.generation, n.isLeaf())
		if c.count = n.count; n.isLeaf() {
			*c.leaf = *n.leaf
		} else {
			*c.branches = *n.branches
		}
		*p = c
	}
	return *p
}

// locate returns a pointer to where the row of key is stored. If the key is new, locate inserts a
// nil row for it. The caller must store a row with this key through the pointer before using the
// tree again.
func (t *rowTree) locate(key []byte) *row {
	if n := t.tail; n != nil && n.count < maxCount && n.endsBefore(key) {
		return t.insert(n, n.count, key)
	}
	if t.root == nil {
		t.root = newRowNode(t.generation, true)
	} else if full := t.root; full.count == maxCount {
		t.root = newRowNode(t.generation, false)
		t.root.count, t.root.bounds, t.root.children[0] = 1, lowestBound, full
	}
	n, isLast := t.writable(&t.root), true
	for !n.isLeaf() {
		i := n.bounds.search(key)
		// Full nodes are split on the way down, so that the parent has space for one more child.
		if child := t.writable(&n.children[i]); child.count == maxCount {
			t.split(n, i, key)
		} else {
			n, isLast = child, isLast && i == n.count-1
		}
	}
	if t.tail = nil; isLast {
		t.tail = n
	}
	if i := n.find(key); i >= 0 {
		return &n.rows[i]
	}
	return t.insert(n, n.search(key), key)
}

// insert inserts a nil row at index i of leaf n and returns a pointer to it. The leaf must belong
// to the current generation and must not be full.
func (t *rowTree) insert(n *rowNode, i int, key []byte) *row {
	copy(n.rows[i+1:n.count+1], n.rows[i:])
	copy(n.tags[i+1:], n.tags[i:])
	n.rows[i], n.tags[i] = nil, tagOf(key)
	n.count++
	t.rows++
	return &n.rows[i]
}

// split splits the full child i of n to make room for key. Both n and the child must belong to the
// current generation. If key belongs at the end of the child, the left node is kept almost full
// instead of half full, so that keys in ascending order produce a compact tree.
func (t *rowTree) split(n *rowNode, i int, key []byte) {
	left, count := n.children[i], maxCount/2
	switch {
	case left.isLeaf() && left.endsBefore(key):
		count = maxCount - 1
	case !left.isLeaf() && left.bounds.search(key) == maxCount-1:
		count = maxCount - 2 // the right node gets two children, because rebalance needs a sibling for each child
	}
	right := newRowNode(t.generation, left.isLeaf())
	before, after := n.bounds.cut(i + 1)
	n.bounds = before + left.share(right, count) + after
	copy(n.children[i+2:], n.children[i+1:])
	n.children[i+1] = right
	n.count++
}

// delete removes the row of key and returns it. If there is none, it returns nil and copies
// nothing.
func (t *rowTree) delete(key []byte) row {
	old := t.get(key)
	if old == nil {
		return nil
	}
	t.tail = nil // the tail may be merged into another leaf
	t.remove(&t.root, key)
	if t.rows--; t.rows == 0 {
		t.root = nil
	} else if !t.root.isLeaf() && t.root.count == 1 {
		t.root = t.root.children[0]
	}
	return old
}

// remove removes the row of key, which must be in the subtree of *p.
func (t *rowTree) remove(p **rowNode, key []byte) {
	n := t.writable(p)
	if n.isLeaf() {
		i := n.find(key)
		copy(n.tags[i:], n.tags[i+1:])
		n.count = len(slices.Delete(n.rows[:n.count], i, i+1))
		return
	}
	i := n.bounds.search(key)
	if t.remove(&n.children[i], key); n.children[i].count < minCount {
		t.rebalance(n, max(i, 1))
	}
}

// rebalance merges children i-1 and i of n. If their content does not fit in one node, it
// distributes the content evenly between them instead.
func (t *rowTree) rebalance(n *rowNode, i int) {
	left, right := t.writable(&n.children[i-1]), t.writable(&n.children[i])
	count := left.count + right.count
	if count >= maxCount {
		count /= 2
	}
	before, after := n.bounds.cut(i)
	_, after = after.next()
	n.bounds = before + left.share(right, count) + after
	if right.count == 0 {
		n.count = len(slices.Delete(n.children[:n.count], i, i+1))
	}
}

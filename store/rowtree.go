package store

import "bytes"

// rowTree is the ordered map of a slot's rows: a B-tree that is copied on write by generations.
// Only the state machine sees the nodes of the current generation, so it changes them in place; it
// copies older nodes first. freeze starts a new generation. So a node is copied at most once for
// each published view, however many writes change it.
//
// A node is one allocation that contains the slice headers of its rows, and a row contains its key.
// So the CPU and the garbage collector follow one pointer for each row. Only the state
// machine changes a tree; the result of freeze is read only.
type rowTree struct {
	root       *rowNode
	rows       int
	generation uint64
	// finger is the leaf of this generation that got the last row, or nil. Keys that are written
	// together are often neighbours, and then no search from the root is needed (finger search).
	finger       *rowNode
	fingerIsLast bool // of all leaves, so that all greater keys belong in it
}

// Number of rows in a node. The root and the last nodes after writes in ascending order can have
// fewer than minRows. With larger nodes the tree has fewer levels, with smaller ones a write copies
// less; 15 rows fill the allocator's size class of 384 bytes.
const (
	maxRows = 15
	minRows = maxRows / 2
)

type rowNode struct {
	generation uint64
	count      int // of rows; an inner node has one more child
	rows       [maxRows]row
	children   *[maxRows + 1]*rowNode // nil in a leaf
}

// Len returns the number of rows.
func (t *rowTree) Len() int { return t.rows }

// freeze returns an immutable copy of the tree, in O(1).
func (t *rowTree) freeze() rowTree {
	t.finger = nil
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
	for n := t.root; n != nil; {
		i, found := n.search(key)
		if found {
			return n.rows[i]
		}
		if n.children == nil {
			return nil
		}
		n = n.children[i]
	}
	return nil
}

// first returns the row with the smallest key, nil if the tree is empty.
func (t *rowTree) first() row {
	n := t.root
	if n == nil {
		return nil
	}
	for n.children != nil {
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
	for n.children != nil {
		n = n.children[n.count]
	}
	return n.rows[n.count-1]
}

// search returns the index of the row of key, or of the child in which it belongs.
func (n *rowNode) search(key []byte) (i int, found bool) {
	n.prefetch()
	low, high := 0, n.count
	for low < high {
		middle := int(uint(low+high) / 2)
		switch c := bytes.Compare(key, n.rows[middle].key()); {
		case c > 0:
			low = middle + 1
		case c < 0:
			high = middle
		default:
			return middle, true
		}
	}
	return low, false
}

// prefetch reads a byte of each key. The CPU waits for these at the same time, whereas a
// binary search waits for one row after the other. If it were inlined, the compiler would leave it
// out.
//
//go:noinline
func (n *rowNode) prefetch() (unused byte) {
	for _, r := range n.rows[:n.count] {
		unused |= r[rowHead-1]
	}
	return unused
}

// writable makes *p a node that the current generation may change, and returns it.
func (t *rowTree) writable(p **rowNode) *rowNode {
	if n := *p; n.generation != t.generation {
		c := *n
		c.generation = t.generation
		if n.children != nil {
			children := *n.children
			c.children = &children
		}
		*p = &c
	}
	return *p
}

// locate returns where the row of key is stored; there is nil if the key is new. The caller must
// store a row with this key there before it uses the tree again.
func (t *rowTree) locate(key []byte) *row {
	if place := t.locateInFinger(key); place != nil {
		return place
	}
	if t.root == nil {
		t.root = &rowNode{generation: t.generation}
	}
	if n := t.writable(&t.root); n.count == maxRows {
		t.root = &rowNode{generation: t.generation, children: &[maxRows + 1]*rowNode{n}}
		t.split(t.root, 0, key)
	}
	t.finger = nil // its leaf may be split
	for n, isLast := t.root, true; ; {
		i, found := n.search(key)
		if n.children == nil {
			t.finger, t.fingerIsLast = n, isLast
		}
		if found {
			return &n.rows[i]
		}
		if n.children == nil {
			return t.insert(n, i)
		}
		child := t.writable(&n.children[i])
		if child.count == maxRows {
			// full nodes are split on the way down, so that the parent always has space for one
			// more row
			t.split(n, i, key)
			continue
		}
		n, isLast = child, isLast && i == n.count
	}
}

// locateInFinger is locate for a key that belongs in the finger and fits. Otherwise it returns nil.
func (t *rowTree) locateInFinger(key []byte) *row {
	n := t.finger
	if n == nil {
		return nil
	}
	i, found := n.count, false
	if bytes.Compare(key, n.rows[n.count-1].key()) > 0 {
		if !t.fingerIsLast {
			return nil
		}
	} else if bytes.Compare(key, n.rows[0].key()) < 0 {
		return nil
	} else if i, found = n.search(key); found {
		return &n.rows[i]
	}
	if n.count == maxRows {
		return nil
	}
	return t.insert(n, i)
}

// insert adds an empty place for a row to a leaf of this generation that is not full.
func (t *rowTree) insert(n *rowNode, i int) *row {
	copy(n.rows[i+1:n.count+1], n.rows[i:])
	n.rows[i] = nil
	n.count++
	t.rows++
	return &n.rows[i]
}

// split divides the full child i of n, because key must be added. Both nodes are of this
// generation. After keys in ascending order the left node stays almost full instead of half full.
func (t *rowTree) split(n *rowNode, i int, key []byte) {
	left := n.children[i]
	middle := minRows
	if bytes.Compare(key, left.rows[maxRows-1].key()) > 0 {
		middle = maxRows - 2
	}
	right := &rowNode{generation: t.generation, count: maxRows - middle - 1}
	copy(right.rows[:], left.rows[middle+1:])
	if left.children != nil {
		right.children = new([maxRows + 1]*rowNode)
		copy(right.children[:], left.children[middle+1:])
		clear(left.children[middle+1:])
	}
	up := left.rows[middle]
	clear(left.rows[middle:])
	left.count = middle

	copy(n.rows[i+1:n.count+1], n.rows[i:])
	copy(n.children[i+2:n.count+2], n.children[i+1:])
	n.rows[i], n.children[i+1] = up, right
	n.count++
}

package main

import (
	"iter"
	"sync/atomic"
)

// treeTable does what kvorum's design demands besides storing: keys are in order, and writes make
// a snapshot from which reads are served. Like kvorum it has one B-tree for each last byte of a
// key, whose nodes are copied once for each snapshot. Its nodes are a third smaller than kvorum's.
// It cannot delete. We tried google/btree first, and it was slower.
type treeTable struct {
	keys       int
	generation int // counts the snapshots
	view       atomic.Pointer[trees]
}

type trees [256]*treeNode

const nodePairs = 15

type treeNode struct {
	generation, count int32
	children          *[nodePairs + 1]*treeNode // nil in a leaf
	pairs             [nodePairs]pair
}

func newTreeTable() table {
	t, view := new(treeTable), new(trees)
	for slot := range view {
		view[slot] = new(treeNode)
	}
	t.view.Store(view)
	return t
}

// search returns the index of a key, or of the child in which it belongs.
func (n *treeNode) search(key string) (i int, found bool) {
	n.prefetch()
	low, high := 0, int(n.count)
	for low < high {
		if middle := (low + high) / 2; n.pairs[middle].key() < key {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low, low < int(n.count) && n.pairs[low].key() == key
}

// prefetch lets the processor wait for the memory of all keys at once.
//
//go:noinline
func (n *treeNode) prefetch() (unused byte) {
	for _, p := range n.pairs[:n.count] {
		unused |= p[0]
	}
	return unused
}

func (t *treeTable) get(key string) (pair, bool) {
	for n := t.view.Load()[key[len(key)-1]]; ; {
		i, found := n.search(key)
		if found {
			return n.pairs[i], true
		} else if n.children == nil {
			return "", false
		}
		n = n.children[i]
	}
}

func (t *treeTable) put(pairs iter.Seq[pair]) int {
	view := *t.view.Load()
	t.generation++
	for p := range pairs {
		key := p.key()
		root := &view[key[len(key)-1]]
		if full := *root; full.count == nodePairs {
			*root = &treeNode{generation: int32(t.generation), children: &[nodePairs + 1]*treeNode{full}}
		}
		t.store(t.writable(root), p)
	}
	t.view.Store(&view)
	return t.keys
}

// writable replaces a node of an older snapshot by a copy.
func (t *treeTable) writable(place **treeNode) *treeNode {
	if n := *place; n.generation != int32(t.generation) {
		*place = new(*n)
		if (*place).generation = int32(t.generation); n.children != nil {
			(*place).children = new(*n.children)
		}
	}
	return *place
}

// store stores a pair below a writable node that is not full.
func (t *treeTable) store(n *treeNode, p pair) {
	for {
		i, found := n.search(p.key())
		switch {
		case found:
			n.pairs[i] = p
			return
		case n.children == nil:
			n.insert(i, p)
			t.keys++
			return
		}
		if child := t.writable(&n.children[i]); child.count == nodePairs {
			n.split(i, p.key())
		} else {
			n = child
		}
	}
}

func (n *treeNode) insert(i int, p pair) {
	copy(n.pairs[i+1:], n.pairs[i:n.count])
	n.pairs[i] = p
	n.count++
}

// split divides child i. After keys in ascending order the left part stays almost full.
func (n *treeNode) split(i int, key string) {
	left, middle := n.children[i], nodePairs/2
	if key > left.pairs[nodePairs-1].key() {
		middle = nodePairs - 2
	}
	right := &treeNode{generation: n.generation}
	right.count = int32(copy(right.pairs[:], left.pairs[middle+1:]))
	if left.children != nil {
		right.children = new([nodePairs + 1]*treeNode)
		copy(right.children[:], left.children[middle+1:])
		clear(left.children[middle+1:])
	}
	copy(n.children[i+2:], n.children[i+1:n.count+1])
	n.children[i+1] = right
	n.insert(i, left.pairs[middle])
	clear(left.pairs[middle:])
	left.count = int32(middle)
}

func (t *treeTable) frozen() iter.Seq[pair] {
	view := t.view.Load()
	return func(yield func(pair) bool) {
		for slot := 0; slot < len(view) && view[slot].walk(yield); slot++ {
		}
	}
}

func (n *treeNode) walk(yield func(pair) bool) bool {
	for i, p := range n.pairs[:n.count] {
		if n.children != nil && !n.children[i].walk(yield) || !yield(p) {
			return false
		}
	}
	return n.children == nil || n.children[n.count].walk(yield)
}

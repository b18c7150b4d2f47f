package store

import (
	"bytes"
	"slices"
)

// idempotencyTree holds the idempotency rows of a slot by key. It is a radix tree that uses four
// bits of the key at each level. The keys are hashes, so they are spread evenly and the tree needs
// no balancing. The rows of a leaf are side by side, without pointers and in no order. A new row is
// appended after the bytes that older views see, so most writes copy no row. Nodes are copied on
// write by generations, as in rowTree. Only the state machine changes a tree; the result of freeze
// is read only.
type idempotencyTree struct {
	root       idempotencyBranch
	count      int
	generation uint64
	// forked is the first generation after the tree was forked from another state machine, or 0.
	// Leaves under older nodes are shared with other state machines, which may append into their
	// spare capacity, so those leaves must be clipped before this tree appends to them.
	forked uint64
}

// idempotencyBranch is an inner node, a leaf with rows, or empty.
type idempotencyBranch struct {
	node *idempotencyNode
	rows []byte
}

type idempotencyNode struct {
	generation uint64
	branches   [1 << branchBits]idempotencyBranch
}

const (
	branchBits   = 4
	maxLeafBytes = 32 * idempotencyRowSize // larger leaves are split, unless all bits of the key are used up
)

// Len returns the number of rows.
func (t *idempotencyTree) Len() int { return t.count }

// freeze returns an immutable copy of the tree, in O(1).
func (t *idempotencyTree) freeze() idempotencyTree {
	frozen := *t
	t.generation++
	return frozen
}

// fork returns a tree with the same rows that another state machine can change. The tree must be
// the result of freeze.
func (t *idempotencyTree) fork() idempotencyTree {
	forked := *t
	forked.generation++
	forked.forked = forked.generation
	forked.root.rows = slices.Clip(forked.root.rows)
	return forked
}

// get returns the row of key, nil if there is none.
func (t *idempotencyTree) get(key uint64) idempotencyRow {
	b := &t.root
	for shift := 64 - branchBits; b.node != nil; shift -= branchBits {
		b = &b.node.branches[key>>shift%(1<<branchBits)]
	}
	if at := b.find(key); at >= 0 {
		return idempotencyRow(b.rows[at : at+idempotencyRowSize : at+idempotencyRowSize])
	}
	return nil
}

// find returns the offset of a row in a leaf, -1 if there is none.
func (b *idempotencyBranch) find(key uint64) int {
	for at := 0; at < len(b.rows); at += idempotencyRowSize {
		if idempotencyRow(b.rows[at:]).key() == key {
			return at
		}
	}
	return -1
}

// set stores a copy of o (S2). It replaces a row with the same key.
func (t *idempotencyTree) set(o idempotencyRow) {
	b, shift := &t.root, 64
	for b.node != nil || (len(b.rows) >= maxLeafBytes && shift > 0) {
		t.writable(b, shift)
		shift -= branchBits
		b = &b.node.branches[o.key()>>shift%(1<<branchBits)]
	}
	if at := b.find(o.key()); at >= 0 {
		b.rows = slices.Clone(b.rows)
		copy(b.rows[at:], o)
		return
	}
	if len(b.rows)+len(o) <= cap(b.rows) {
		b.rows = append(b.rows, o...)
	} else {
		b.rows = slices.Concat(b.rows, o) // no spare capacity, except what the allocator adds
	}
	t.count++
}

// writable makes b an inner node that the current generation may change: a copy of an older node,
// or a new node with the rows of a leaf.
func (t *idempotencyTree) writable(b *idempotencyBranch, shift int) {
	if b.node == nil {
		n := &idempotencyNode{generation: t.generation}
		for at := 0; at < len(b.rows); at += idempotencyRowSize {
			o := idempotencyRow(b.rows[at : at+idempotencyRowSize])
			to := &n.branches[o.key()>>(shift-branchBits)%(1<<branchBits)]
			to.rows = append(to.rows, o...)
		}
		*b = idempotencyBranch{node: n}
	} else if b.node.generation != t.generation {
		n := *b.node
		if n.generation < t.forked {
			for i := range n.branches {
				n.branches[i].rows = slices.Clip(n.branches[i].rows)
			}
		}
		n.generation = t.generation
		b.node = &n
	}
}

// remove removes all rows for which gone returns true.
func (t *idempotencyTree) remove(gone func(idempotencyRow) bool) { t.removeFrom(&t.root, 64, gone) }

func (t *idempotencyTree) removeFrom(b *idempotencyBranch, shift int, gone func(idempotencyRow) bool) {
	if b.node != nil {
		t.writable(b, shift)
		for i := range b.node.branches {
			t.removeFrom(&b.node.branches[i], shift-branchBits, gone)
		}
		b.join()
		return
	}
	var scratch [maxLeafBytes]byte
	kept := scratch[:0]
	for at := 0; at < len(b.rows); at += idempotencyRowSize {
		if o := idempotencyRow(b.rows[at : at+idempotencyRowSize]); !gone(o) {
			kept = append(kept, o...)
		}
	}
	if len(kept) < len(b.rows) {
		t.count -= (len(b.rows) - len(kept)) / idempotencyRowSize
		b.rows = append([]byte(nil), kept...)
	}
}

// join replaces an inner node with a single leaf if all its children are leaves and they hold few
// rows.
func (b *idempotencyBranch) join() {
	size := 0
	for i := range b.node.branches {
		if b.node.branches[i].node != nil {
			return
		}
		size += len(b.node.branches[i].rows)
	}
	if size > maxLeafBytes/2 {
		return
	}
	rows := make([]byte, 0, size)
	for i := range b.node.branches {
		rows = append(rows, b.node.branches[i].rows...)
	}
	*b = idempotencyBranch{rows: rows}
}

// scan calls yield for each row in order of the keys, until it returns false.
func (t *idempotencyTree) scan(yield func(idempotencyRow) bool) { t.root.scan(yield) }

func (b *idempotencyBranch) scan(yield func(idempotencyRow) bool) bool {
	if b.node != nil {
		for i := range b.node.branches {
			if !b.node.branches[i].scan(yield) {
				return false
			}
		}
		return true
	}
	rows := slices.Collect(slices.Chunk(b.rows, idempotencyRowSize))
	slices.SortFunc(rows, bytes.Compare) // a row starts with its key
	for _, o := range rows {
		if !yield(o) {
			return false
		}
	}
	return true
}

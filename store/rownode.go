package store

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/zeebo/xxh3"
)

// These constants limit the number of rows in a leaf and of children in an inner node. The root,
// and nodes that were split while keys arrived in ascending order, can have fewer than minCount.
// Larger nodes would give the tree fewer levels, and smaller nodes would make each write copy less.
const (
	maxCount = 16
	minCount = maxCount/2 - 1
)

// rowNode is a node of a rowTree. The node and its leaf or branches struct are allocated together.
type rowNode struct {
	generation uint64
	count      int // of rows or children
	*leaf          // nil in an inner node
	*branches      // nil in a leaf
}

type leaf struct {
	tags [maxCount]byte // one hash byte per key, so that find rarely reads a row that does not match
	rows [maxCount]row
}

func tagOf(key []byte) byte { return byte(xxh3.Hash(key)) }

type branches struct {
	bounds   bounds
	children [maxCount]*rowNode
}

func newRowNode(generation uint64, isLeaf bool) *rowNode {
	if isLeaf {
		n := new(struct {
			node rowNode
			leaf leaf
		})
		n.node.generation, n.node.leaf = generation, &n.leaf
		return &n.node
	}
	n := new(struct {
		node     rowNode
		branches branches
	})
	n.node.generation, n.node.branches = generation, &n.branches
	return &n.node
}

func (n *rowNode) isLeaf() bool { return n.leaf != nil }

// find returns the index of the row of key in a leaf, -1 if there is none.
func (n *rowNode) find(key []byte) int {
	wanted := tagOf(key)
	for i, tag := range n.tags[:n.count] {
		if tag == wanted && bytes.Equal(key, n.rows[i].key()) {
			return i
		}
	}
	return -1
}

// search returns the index that the row of key has in a leaf, or would have.
func (n *rowNode) search(key []byte) int {
	n.prefetch()
	i, _ := slices.BinarySearchFunc(n.rows[:n.count], key, func(r row, key []byte) int {
		return bytes.Compare(r.key(), key)
	})
	return i
}

// prefetch loads all rows of a leaf into the CPU cache by reading one byte of each. The CPU
// overlaps these cache misses, whereas a binary search would incur them one after another. The
// function must not be inlined, or the compiler would remove the reads.
//
//nolint:unparam // the result keeps the compiler from removing the loads
//go:noinline
func (n *rowNode) prefetch() (unused byte) {
	for _, r := range n.rows[:n.count] {
		unused |= r[rowHead-1]
	}
	return unused
}

// endsBefore reports whether key is greater than all keys of a leaf.
func (n *rowNode) endsBefore(key []byte) bool {
	return bytes.Compare(key, n.rows[n.count-1].key()) > 0
}

// share moves rows or children between n and its right neighbour, so that n ends up with count of
// them. It returns the neighbour's new lower bound, which is empty if the neighbour is now empty.
func (n *rowNode) share(right *rowNode, count int) (bound bounds) {
	rest := n.count + right.count - count
	if n.isLeaf() {
		divide(&n.rows, &right.rows, n.count, count)
		divide(&n.tags, &right.tags, n.count, count)
		if rest > 0 {
			bound = boundBetween(n.rows[count-1].key(), right.rows[0].key())
		}
	} else {
		divide(&n.children, &right.children, n.count, count)
		n.bounds, right.bounds = (n.bounds + right.bounds).cut(count)
		bound, _ = right.bounds.cut(min(rest, 1))
	}
	n.count, right.count = count, rest
	return bound
}

// divide moves elements between left and right, keeping their order, so that the number of elements
// in left changes from before to after. Unused elements are zero.
func divide[T any](left, right *[maxCount]T, before, after int) {
	var all [2 * maxCount]T
	copy(all[:], left[:before])
	copy(all[before:], right[:])
	clear(left[copy(left[:], all[:after]):])
	copy(right[:], all[after:])
}

// bounds holds a lower bound for the keys of each child, each preceded by its length in 4 bytes.
// The first is also the lower bound of the node itself. Because bounds is a string, copies of a
// node can share it, and a search of an inner node need not read any row.
type bounds string

const lowestBound bounds = "\x00\x00\x00\x00"

// boundBetween returns the shortest bound that is greater than low, and not greater than high.
func boundBetween(low, high []byte) bounds {
	same := 0
	for same < len(low) && low[same] == high[same] {
		same++
	}
	var length [4]byte
	binary.LittleEndian.PutUint32(length[:], uint32(same+1))
	return bounds(length[:]) + bounds(high[:same+1])
}

func (b bounds) next() (key string, rest bounds) {
	end := 4 + binary.LittleEndian.Uint32([]byte(b[:4]))
	return string(b[4:end]), b[end:]
}

// cut returns the first count bounds, and the others.
func (b bounds) cut(count int) (first, rest bounds) {
	for rest = b; count > 0; count-- {
		_, rest = rest.next()
	}
	return b[:len(b)-len(rest)], rest
}

// search returns the index of the child in which key belongs.
func (b bounds) search(key []byte) (i int) {
	for _, b = b.next(); b != ""; i++ {
		var bound string
		if bound, b = b.next(); string(key) < bound {
			break
		}
	}
	return i
}

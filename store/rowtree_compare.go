package store

import "bytes"

// compareTrees calls changed, in key order, for each row that is in only one of two immutable
// trees. For a replaced row it calls changed twice, first with the old row. It skips the nodes that
// the trees share, so it takes time proportional to the number of changes.
func compareTrees(before, after *rowTree, changed func(r row, isNew bool)) {
	old, now := frontierOf(before), frontierOf(after)
	for len(old) > 0 || len(now) > 0 {
		switch a, b := old.next(), now.next(); {
		case a.isSame(b):
			old.drop()
			now.drop()
		case a.height > 0 && a.height >= b.height:
			old.open()
		case b.height > 0:
			now.open()
		case b.row == nil || (a.row != nil && bytes.Compare(a.row.key(), b.row.key()) <= 0):
			changed(a.row, false)
			old.drop()
		default:
			changed(b.row, true)
			now.drop()
		}
	}
}

// follow applies a difference reported by compareTrees to t.
func (t *rowTree) follow(r row, isNew bool) {
	if isNew {
		*t.locate(r.key()) = r
	} else {
		t.delete(r.key())
	}
}

// frontier is a stack of the subtrees and rows that have not been compared yet, with the lowest
// keys on top.
type frontier []subtree

// subtree is either a node with its height, or a single row with height 0.
type subtree struct {
	node   *rowNode
	height int
	row    row
}

func (s subtree) isSame(other subtree) bool {
	return (s.node != nil && s.node == other.node) || (s.row != nil && other.row != nil && &s.row[0] == &other.row[0])
}

func frontierOf(t *rowTree) frontier {
	if t.root == nil {
		return nil
	}
	height := 1
	for n := t.root; !n.isLeaf(); n = n.children[0] {
		height++
	}
	return frontier{{node: t.root, height: height}}
}

// next returns the top of the stack, or the zero subtree if the stack is empty.
func (f frontier) next() subtree {
	if len(f) == 0 {
		return subtree{}
	}
	return f[len(f)-1]
}

func (f *frontier) drop() { *f = (*f)[:len(*f)-1] }

// open replaces the next node by its children or rows.
func (f *frontier) open() {
	top := f.next()
	f.drop()
	for i := top.node.count - 1; i >= 0; i-- {
		if top.node.isLeaf() {
			*f = append(*f, subtree{row: top.node.rows[i]})
		} else {
			*f = append(*f, subtree{node: top.node.children[i], height: top.height - 1})
		}
	}
}

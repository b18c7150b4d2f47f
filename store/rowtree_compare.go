package store

import "bytes"

// compareTrees calls changed for each row that only one of two immutable trees has, in the order of
// their keys; for a replaced row first with the old one. It skips the nodes that the trees share,
// so its time is in proportion to the changes.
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
		case b.row == nil || a.row != nil && bytes.Compare(a.row.key(), b.row.key()) <= 0:
			changed(a.row, false)
			old.drop()
		default:
			changed(b.row, true)
			now.drop()
		}
	}
}

// follow makes a change that compareTrees has found.
func (t *rowTree) follow(r row, isNew bool) {
	if isNew {
		*t.locate(r.key()) = r
	} else {
		t.delete(r.key())
	}
}

// frontier is a stack of the subtrees and rows that are left of a tree, the lowest keys on top.
type frontier []subtree

// subtree is a node, or a row with the height 0.
type subtree struct {
	node   *rowNode
	height int
	row    row
}

func (s subtree) isSame(other subtree) bool {
	return s.node != nil && s.node == other.node || s.row != nil && other.row != nil && &s.row[0] == &other.row[0]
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

// next returns the zero subtree if nothing is left.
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

package disk

import (
	"encoding/binary"
	"hash"
	"maps"
	"slices"
	"strings"
)

// Durable returns, by path, the files that would certainly survive a power loss now. The contents
// are not copied, because a journal is large, so they are valid only until the disk changes.
func (d *Disk) Durable() map[string][]byte {
	files := map[string][]byte{}
	walk(d.root, "", true, func(name string, n *node) {
		if !n.directory {
			files[name] = n.durable
		}
	})
	return files
}

// Hash writes all names and bytes to h, both the cached and the durable ones.
func (d *Disk) Hash(h hash.Hash) {
	for _, durable := range []bool{false, true} {
		walk(d.root, "", durable, func(name string, n *node) {
			b := n.data
			if durable {
				b = n.durable
			}
			var length [16]byte
			binary.LittleEndian.PutUint64(length[:], uint64(len(name)))
			binary.LittleEndian.PutUint64(length[8:], uint64(len(b)))
			h.Write(length[:])
			h.Write([]byte(name))
			h.Write(b)
		})
	}
}

// walk visits all files and directories, sorted by name.
func walk(n *node, name string, durable bool, visit func(string, *node)) {
	visit(strings.TrimPrefix(name, "/"), n)
	if !n.directory {
		return
	}
	names := n.names
	if durable {
		names = n.durableNames
	}
	for _, part := range slices.Sorted(maps.Keys(names)) {
		walk(names[part], name+"/"+part, durable, visit)
	}
}

// Clone returns a new disk with a copy of the durable data. Restore can bring it back later.
func (d *Disk) Clone() *Disk {
	c := &Disk{Capacity: d.Capacity, Watch: d.Watch, next: d.next}
	c.root = clone(d.root, map[*node]*node{})
	c.used = used(c.root, map[*node]bool{})
	return c
}

func clone(n *node, done map[*node]*node) *node {
	if c, ok := done[n]; ok {
		return c
	}
	c := &node{id: n.id, directory: n.directory, durable: slices.Clone(n.durable), data: slices.Clone(n.durable)}
	done[n] = c
	if n.directory {
		c.names, c.durableNames = map[string]*node{}, map[string]*node{}
		for _, name := range slices.Sorted(maps.Keys(n.durableNames)) {
			child := clone(n.durableNames[name], done)
			c.names[name], c.durableNames[name] = child, child
		}
	}
	return c
}

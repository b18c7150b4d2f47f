package store

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Node is a node of the cluster, as recorded in shard 0. A node registers itself, and registers
// again when its addresses change.
type Node struct {
	Name string
	// Disk is the random id of its data directory. A node that comes back with another disk has
	// lost its replicas.
	Disk                    string
	PeerAddress, APIAddress string // host:port
	Zone                    string // nodes of one zone may fail together
	Draining                bool   // its replicas are to be moved away; registering does not set this
	NonVoting               bool   // it has only read replicas; this never changes for a disk
}

func (n Node) compare(name string) int { return cmp.Compare(n.Name, name) }

// ChangesNode reports whether the command registers, drains or removes a node.
func (k CommandKind) ChangesNode() bool {
	return k == CommandRegisterNode || k == CommandDrainNode || k == CommandCancelDrain || k == CommandRemoveNode
}

// keeps reports whether all of the named nodes are in the table and none of them is draining.
func (t *Table) keeps(names []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool {
		at, known := slices.BinarySearchFunc(t.Nodes, name, Node.compare)
		return !known || t.Nodes[at].Draining
	})
}

// changeNode executes the commands that register, drain or remove a node. A command that changes
// nothing also returns OK.
func (t *Table) changeNode(c *Command) (*Table, Code) {
	if !t.keeps(c.Staying) {
		return t, PreconditionFailed
	}
	next := *t.withNode(c)
	if slices.Equal(next.Nodes, t.Nodes) {
		if c.Kind == CommandRegisterNode && slices.Contains(t.Removed, c.ClusterNode.Disk) {
			return t, NodeRemoved
		}
		return t, OK
	}
	next.Version++
	return &next, OK
}

func (t *Table) withNode(c *Command) *Table {
	next, node := *t, *c.ClusterNode
	at, known := slices.BinarySearchFunc(t.Nodes, node.Name, Node.compare)
	next.Nodes = slices.Clone(t.Nodes)
	switch {
	case c.Kind == CommandRegisterNode && slices.Contains(t.Removed, node.Disk):
	case c.Kind == CommandRegisterNode && known:
		node.Draining = t.Nodes[at].Draining && t.Nodes[at].Disk == node.Disk
		next.Nodes[at] = node
	case c.Kind == CommandRegisterNode:
		node.Draining = false
		next.Nodes = slices.Insert(next.Nodes, at, node)
	case !known || t.Nodes[at].Disk != node.Disk:
		// the node is gone, or a node with another disk has taken over its name
	case c.Kind == CommandDrainNode, c.Kind == CommandCancelDrain:
		next.Nodes[at].Draining = node.Draining
	case c.Kind == CommandRemoveNode:
		next.Removed = append(slices.Clone(t.Removed), t.Nodes[at].Disk)
		next.Nodes = slices.Delete(next.Nodes, at, at+1)
	}
	return &next
}

func appendNode(dst []byte, n *Node) []byte {
	if n == nil {
		n = &Node{}
	}
	for _, text := range []string{n.Name, n.Disk, n.PeerAddress, n.APIAddress, n.Zone} {
		dst = appendBytes(dst, text)
	}
	var flags byte
	if n.Draining {
		flags |= nodeDraining
	}
	if n.NonVoting {
		flags |= nodeNonVoting
	}
	return append(dst, flags)
}

// Flags of a node.
const (
	nodeDraining  = 1 << 0
	nodeNonVoting = 1 << 1
)

func decodeNode(c *cursor) Node {
	n := Node{Name: c.string(), Disk: c.string(), PeerAddress: c.string(), APIAddress: c.string(), Zone: c.string()}
	flags := c.byte()
	if flags >= nodeNonVoting<<1 {
		c.fail()
	}
	n.Draining, n.NonVoting = flags&nodeDraining != 0, flags&nodeNonVoting != 0
	return n
}

func appendNodes(dst []byte, t *Table) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(t.Nodes)))
	for i := range t.Nodes {
		dst = appendNode(dst, &t.Nodes[i])
	}
	return appendStrings(dst, t.Removed)
}

func appendStrings(dst []byte, list []string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))
	for _, text := range list {
		dst = appendBytes(dst, text)
	}
	return dst
}

func decodeNodes(c *cursor, t *Table) {
	for range c.count(6) {
		t.Nodes = append(t.Nodes, decodeNode(c))
	}
	t.Removed = decodeStrings(c)
}

func decodeStrings(c *cursor) (list []string) {
	for range c.count(1) {
		list = append(list, c.string())
	}
	return list
}

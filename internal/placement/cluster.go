package placement

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// DefaultFactor is how many replicas a shard has if the cluster does not say otherwise.
const DefaultFactor = 3

// Cluster is the input of all planning: the nodes, the shards and the settings.
type Cluster struct {
	Nodes        []Node
	Shards       []Shard
	Factor       int           // number of replicas per shard; 0 means DefaultFactor
	LeaderZone   string        // preferred zone for leaders; "" means no preference
	ReplaceAfter time.Duration // how long a node may be unreachable before its replicas are replaced
}

// Node is a member of the cluster.
type Node struct {
	Name           string        // unique
	Zone           string        // nodes of one zone may fail together
	Capacity       int64         // bytes of data that its memory and disk can hold in total; 0 if unknown
	FreeBytes      int64         // bytes that it can store in addition to what it has
	UnreachableFor time.Duration // 0 if the node is reachable
	Draining       bool          // all its replicas should move to other nodes
	// DiskFails means that the node's disk is full or stalled. Such a node gets no new replicas,
	// loses only surplus replicas, and becomes leader only as a last resort.
	DiskFails bool
	SlowLink  bool // it becomes leader only as a last resort
	NonVoting bool // it gets only read replicas
}

// Shard describes a shard and the current locations of its replicas.
type Shard struct {
	Number   wire.Shard // unique
	Bytes    int64
	Load     int64    // operations per second
	Voters   []string // names of nodes
	Learners []string // nodes whose replica is being added and does not vote yet
	Leader   string   // "" if there is none
	// ReadReplicas lists the non-voting nodes whose replicas serve reads, and NewReadReplicas those
	// whose replicas are still catching up. None of these nodes appear in Learners.
	ReadReplicas, NewReadReplicas []string

	// The remaining fields are used only by NextSplit.
	BusyFor              time.Duration // how long the load has been at or above SplitLimits.Load
	NotBySize, NotByLoad bool          // a split by size or by load would not help, because one key dominates
}

// notListed is the value of UnreachableFor for a node that holds replicas but is missing from
// Cluster.Nodes.
const notListed = time.Duration(math.MaxInt64)

// normal returns a normalized copy of the cluster that the caller may modify. In the copy, nodes
// and shards are sorted, every node that holds a replica is listed, and Factor is set.
func (c Cluster) normal() Cluster {
	if c.Factor <= 0 {
		c.Factor = DefaultFactor
	}
	c.Nodes = slices.Clone(c.Nodes)
	c.Shards = slices.Clone(c.Shards)
	for i, s := range c.Shards {
		for _, name := range slices.Concat(s.Voters, s.Learners, s.ReadReplicas, s.NewReadReplicas) {
			if c.node(name) == nil {
				c.Nodes = append(c.Nodes, Node{Name: name, UnreachableFor: notListed})
			}
		}
		c.Shards[i].Voters = slices.Sorted(slices.Values(s.Voters))
		c.Shards[i].Learners = slices.Sorted(slices.Values(s.Learners))
	}
	slices.SortFunc(c.Nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })
	slices.SortFunc(c.Shards, func(a, b Shard) int { return cmp.Compare(a.Number, b.Number) })
	return c
}

// node returns the node with the given name, or nil.
func (c *Cluster) node(name string) *Node {
	for i := range c.Nodes {
		if c.Nodes[i].Name == name {
			return &c.Nodes[i]
		}
	}
	return nil
}

// shard returns the shard with the given number, or nil.
func (c *Cluster) shard(number wire.Shard) *Shard {
	for i := range c.Shards {
		if c.Shards[i].Number == number {
			return &c.Shards[i]
		}
	}
	return nil
}

func (n *Node) isReachable() bool { return n.UnreachableFor == 0 }

// isHealthy reports whether the node can accept new replicas: voters, or read replicas if it is a
// non-voting node.
func (n *Node) isHealthy() bool { return n.isReachable() && !n.Draining && !n.DiskFails }

// usable reports whether the node can take voters.
func (n *Node) usable() bool { return n.isHealthy() && !n.NonVoting }

// leaves reports whether the node's replicas should move to other nodes, because it is being
// drained or has been unreachable for ReplaceAfter.
func (c *Cluster) leaves(n *Node) bool {
	return n.Draining || (!n.isReachable() && n.UnreachableFor >= c.ReplaceAfter)
}

// reachableVoters lists the voters of a shard whose nodes answer.
func (c *Cluster) reachableVoters(s *Shard) (names []string) {
	for _, name := range s.Voters {
		if c.node(name).isReachable() {
			names = append(names, name)
		}
	}
	return names
}

// staying returns the given nodes without those whose replicas have to move away.
func (c *Cluster) staying(nodes []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(name string) bool { return c.leaves(c.node(name)) })
}

// othersInZone counts how many of nodes, apart from node itself, are in the same zone as node.
func (c *Cluster) othersInZone(nodes []string, node string) (others int) {
	for _, name := range nodes {
		if name != node && c.node(name).Zone == c.node(node).Zone {
			others++
		}
	}
	return others
}

// held returns the number of voters on a node and their total size.
func (c *Cluster) held(node string) (replicas int, bytes int64) {
	for _, s := range c.Shards {
		if slices.Contains(s.Voters, node) {
			replicas++
			bytes += s.Bytes
		}
	}
	return replicas, bytes
}

// led returns the number of shards that a node leads and their total operations per second.
func (c *Cluster) led(node string) (shards int, load int64) {
	for _, s := range c.Shards {
		if s.Leader == node {
			shards++
			load += s.Load
		}
	}
	return shards, load
}

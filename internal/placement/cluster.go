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

// Cluster is what the plans depend on.
type Cluster struct {
	Nodes        []Node
	Shards       []Shard
	Factor       int           // replicas of each shard; 0 is DefaultFactor
	LeaderZone   string        // leaders shall be in this zone; "": in any
	ReplaceAfter time.Duration // a node that is unreachable for so long gets no more time to come back
}

// Node is a member of the cluster.
type Node struct {
	Name           string        // unique
	Zone           string        // nodes of one zone may fail together
	Capacity       int64         // bytes of data that its memory and its disk are made for; 0: not known
	FreeBytes      int64         // bytes that it can store in addition to what it has
	UnreachableFor time.Duration // 0 if it answers
	Draining       bool          // it shall have no replicas
	DiskFails      bool          // it loses only spare replicas, gets no new ones, and leads only if it must
	SlowLink       bool          // it becomes a leader only if it must
	NonVoting      bool          // it gets only read replicas
}

// Shard says where a shard is now.
type Shard struct {
	Number   wire.Shard // unique
	Bytes    int64
	Load     int64    // operations per second
	Voters   []string // names of nodes
	Learners []string // nodes with a replica that does not vote yet, from a step that did not end
	Leader   string   // "" if there is none
	// ReadReplicas are non-voting nodes whose replicas serve reads. Those in NewReadReplicas are
	// still catching up. Neither are in Learners.
	ReadReplicas, NewReadReplicas []string

	// For NextSplit.
	BusyFor              time.Duration // for how long its load has been SplitLimits.Load or more
	NotBySize, NotByLoad bool          // such a split would not help: one key has too much
}

// notListed is for how long a node is unreachable that has replicas but is not in Cluster.Nodes.
const notListed = time.Duration(math.MaxInt64)

// normal is a copy of the cluster that may be changed: sorted, with all nodes and a factor.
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

// node finds a node by its name, nil if there is none.
func (c *Cluster) node(name string) *Node {
	for i := range c.Nodes {
		if c.Nodes[i].Name == name {
			return &c.Nodes[i]
		}
	}
	return nil
}

// shard finds a shard by its number, nil if there is none.
func (c *Cluster) shard(number wire.Shard) *Shard {
	for i := range c.Shards {
		if c.Shards[i].Number == number {
			return &c.Shards[i]
		}
	}
	return nil
}

func (n *Node) isReachable() bool { return n.UnreachableFor == 0 }

// isHealthy reports whether the node can take replicas of its kind.
func (n *Node) isHealthy() bool { return n.isReachable() && !n.Draining && !n.DiskFails }

// usable reports whether the node can take voters.
func (n *Node) usable() bool { return n.isHealthy() && !n.NonVoting }

// leaves reports whether the replicas of the node shall go to others.
func (c *Cluster) leaves(n *Node) bool {
	return n.Draining || !n.isReachable() && n.UnreachableFor >= c.ReplaceAfter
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

// staying lists those of the nodes that need not give their replicas away.
func (c *Cluster) staying(nodes []string) []string {
	return slices.DeleteFunc(slices.Clone(nodes), func(name string) bool { return c.leaves(c.node(name)) })
}

// othersInZone counts those of the nodes that share the zone of one node, without that one.
func (c *Cluster) othersInZone(nodes []string, node string) (others int) {
	for _, name := range nodes {
		if name != node && c.node(name).Zone == c.node(node).Zone {
			others++
		}
	}
	return others
}

// held counts the voters on a node, and their bytes.
func (c *Cluster) held(node string) (replicas int, bytes int64) {
	for _, s := range c.Shards {
		if slices.Contains(s.Voters, node) {
			replicas++
			bytes += s.Bytes
		}
	}
	return replicas, bytes
}

// led counts the shards that a node leads, and their operations per second.
func (c *Cluster) led(node string) (shards int, load int64) {
	for _, s := range c.Shards {
		if s.Leader == node {
			shards++
			load += s.Load
		}
	}
	return shards, load
}

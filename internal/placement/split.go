package placement

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

const (
	// ShardsPerNode is how many shards for each node still make a cluster faster. More only cost:
	// the same callers are spread over more logs.
	ShardsPerNode = 3

	// By default a shard is large if it takes this share of a node, and has leastLargeBytes.
	largeShare      = 0.25
	leastLargeBytes = 8 << 20
	// splitGain: after a split by load, the leaders of both halves have at most this share of the
	// load that the shard had.
	splitGain = 0.75
)

// SplitLimits say which shards are large or busy enough to be split.
type SplitLimits struct {
	Bytes  int64         // 0: a quarter of the capacity of a node of median size, at least 8 MiB
	Load   int64         // operations per second
	After  time.Duration // how long that load must last
	Shards int           // how many the cluster can have
}

// Split is a shard that shall be divided.
type Split struct {
	Shard  wire.Shard
	ByLoad bool   // its load shall be halved, not its bytes
	Reason string // for people
}

// NextSplit returns the split that the cluster shall begin by itself, if there is one. A split
// cannot be undone. So the cluster must be healthy and at rest, and other nodes must be able to
// take a half. The cluster must list all its shards.
func NextSplit(c Cluster, limits SplitLimits) (Split, bool) {
	c = c.normal()
	usable := slices.DeleteFunc(slices.Clone(c.Nodes), func(n Node) bool { return !n.usable() })
	if len(c.Shards) >= min(ShardsPerNode*len(usable), limits.Shards) {
		return Split{}, false
	}
	split, found := c.splitBySize(usable, limits)
	if !found {
		split, found = c.splitByLoad(usable, limits)
	}
	if !found || !c.isAtRest() {
		return Split{}, false
	}
	return split, true
}

// isAtRest reports whether all replicas work, and nothing has to move.
func (c *Cluster) isAtRest() bool {
	for _, n := range c.Nodes {
		if replicas, _ := c.held(n.Name); replicas > 0 && !n.usable() {
			return false
		}
	}
	plan := Rebalance(*c)
	return len(plan.Steps) == 0 && len(plan.Blocked) == 0
}

// splitBySize finds the largest shard that is large, and whose half fits on a node without it.
func (c *Cluster) splitBySize(usable []Node, limits SplitLimits) (Split, bool) {
	slices.SortFunc(usable, func(a, b Node) int { return cmp.Compare(a.Capacity, b.Capacity) })
	large := cmp.Or(limits.Bytes, max(int64(largeShare*float64(usable[len(usable)/2].Capacity)), leastLargeBytes))
	room := c.room(evenUpTo)
	for _, s := range c.descending(func(s Shard) int64 { return s.Bytes }) {
		if s.Bytes < large || s.NotBySize {
			continue
		}
		for i, n := range c.Nodes {
			if n.usable() && !slices.Contains(s.Voters, n.Name) && s.Bytes/2 <= room[i] {
				reason := fmt.Sprintf("it has %s, the limit is %s, and node %s has room for a half", sizeText(s.Bytes), sizeText(large), n.Name)
				return Split{Shard: s.Number, Reason: reason}, true
			}
		}
	}
	return Split{}, false
}

// splitByLoad looks only at the busiest shard that has been busy for long, because each look costs
// a plan. A node that is too busy for its half is too busy for the others.
func (c *Cluster) splitByLoad(usable []Node, limits SplitLimits) (Split, bool) {
	shards := c.descending(func(s Shard) int64 { return s.Load })
	at := slices.IndexFunc(shards, func(s Shard) bool { return s.Load >= limits.Load && s.BusyFor >= limits.After && !s.NotByLoad })
	if at < 0 {
		return Split{}, false
	}
	s := shards[at]
	exceeds := func(c *Cluster, node string, more int64) bool {
		_, load := c.led(node)
		return float64(load+more) > splitGain*float64(s.Load)
	}
	if !slices.ContainsFunc(usable, func(n Node) bool { return !exceeds(c, n.Name, s.Load/2) }) {
		return Split{}, false
	}
	after, _ := c.withSplit(s.Number).rebalance()
	one, other := after.shard(s.Number).Leader, after.Shards[len(after.Shards)-1].Leader
	if exceeds(&after, one, 0) || exceeds(&after, other, 0) {
		return Split{}, false
	}
	reason := fmt.Sprintf("it has had more than %d operations a second for %v, now %d, and two nodes can share them", limits.Load, s.BusyFor.Round(time.Second), s.Load)
	return Split{Shard: s.Number, ByLoad: true, Reason: reason}, true
}

// withSplit is the cluster after a shard was halved. The new shard is the last one.
func (c *Cluster) withSplit(shard wire.Shard) Cluster {
	after := c.normal()
	old := after.shard(shard)
	half := *old
	half.Number, half.Bytes, half.Load = after.Shards[len(after.Shards)-1].Number+1, old.Bytes/2, old.Load/2
	old.Bytes, old.Load = old.Bytes-half.Bytes, old.Load-half.Load
	after.Shards = append(after.Shards, half)
	return after
}

func (c *Cluster) descending(by func(Shard) int64) []Shard {
	return slices.SortedStableFunc(slices.Values(c.Shards), func(a, b Shard) int { return cmp.Compare(by(b), by(a)) })
}

// sizeText is a number of bytes for people.
func sizeText(bytes int64) string {
	value, unit := float64(bytes)/1024, 0
	for ; value >= 1024 && unit < 3; unit++ {
		value /= 1024
	}
	return fmt.Sprintf("%.1f%ciB", value, "KMGT"[unit])
}

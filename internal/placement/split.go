package placement

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

const (
	// ShardsPerNode is the number of shards per node up to which more shards make a cluster faster.
	// Beyond that they only add overhead, because the same requests are spread over more Raft logs.
	ShardsPerNode = 3

	// By default, a shard counts as large if it takes up the fraction largeFraction of a node's
	// capacity and holds at least leastLargeBytes.
	largeFraction   = 0.25
	leastLargeBytes = 8 << 20
	// splitGain decides whether a split by load is worthwhile. After the split, each node that
	// leads one of the halves must have a total load of at most this fraction of the original
	// shard's load.
	splitGain = 0.75
)

// SplitLimits say which shards are large or busy enough to be split.
type SplitLimits struct {
	Bytes  int64         // 0 means a quarter of the median node capacity, but at least 8 MiB
	Load   int64         // operations per second
	After  time.Duration // how long that load must last
	Shards int           // maximum number of shards in the cluster
}

// Split names a shard that should be split.
type Split struct {
	Shard  wire.Shard
	ByLoad bool   // halve the shard's load rather than its size
	Reason string // human-readable explanation
}

// NextSplit returns the split that the cluster should start automatically, if there is one. Because
// a split cannot be undone, NextSplit requires that the cluster is healthy, that nothing has to
// move, and that another node can take over one half. The caller must list all shards in c.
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

// splitBySize finds the largest shard that has reached the size limit and whose half would fit on a
// node that has no voter of the shard yet.
func (c *Cluster) splitBySize(usable []Node, limits SplitLimits) (Split, bool) {
	slices.SortFunc(usable, func(a, b Node) int { return cmp.Compare(a.Capacity, b.Capacity) })
	large := cmp.Or(limits.Bytes, max(int64(largeFraction*float64(usable[len(usable)/2].Capacity)), leastLargeBytes))
	room := c.room(balanceFillLimit)
	for _, s := range c.descending(func(s Shard) int64 { return s.Bytes }) {
		if s.Bytes < large || s.NotBySize {
			continue
		}
		for i, n := range c.Nodes {
			if n.usable() && !slices.Contains(s.Voters, n.Name) && s.Bytes/2 <= room[i] {
				reason := fmt.Sprintf("it has %s, the limit is %s, and node %s has room for a half",
					sizeText(s.Bytes), sizeText(large), n.Name)
				return Split{Shard: s.Number, Reason: reason}, true
			}
		}
	}
	return Split{}, false
}

// splitByLoad considers only the busiest of the shards that have been busy for long enough, because
// checking a candidate requires computing a whole plan. A node that is too busy to take half of
// that shard is also too busy for half of a less busy shard.
func (c *Cluster) splitByLoad(usable []Node, limits SplitLimits) (Split, bool) {
	shards := c.descending(func(s Shard) int64 { return s.Load })
	at := slices.IndexFunc(shards, func(s Shard) bool {
		return s.Load >= limits.Load && s.BusyFor >= limits.After && !s.NotByLoad
	})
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
	reason := fmt.Sprintf("it has had more than %d operations a second for %v, now %d, and two nodes can share them",
		limits.Load, s.BusyFor.Round(time.Second), s.Load)
	return Split{Shard: s.Number, ByLoad: true, Reason: reason}, true
}

// withSplit returns the cluster as it would be after splitting the shard in half. The new shard is
// the last element of Shards.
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

// sizeText formats a number of bytes for display, such as "1.5MiB".
func sizeText(bytes int64) string {
	value, unit := float64(bytes)/1024, 0
	for ; value >= 1024 && unit < 3; unit++ {
		value /= 1024
	}
	return fmt.Sprintf("%.1f%ciB", value, "KMGT"[unit])
}

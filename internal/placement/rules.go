package placement

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// cost is a vector that is compared lexicographically: a component matters only if all earlier
// components are equal.
type cost [costComponents]int64

// The components of a cost, the most important first.
const (
	unplaced     = iota // copies that are assigned to no node
	leaving             // copies on nodes that are being drained or replaced
	overfilling         // new copies that fill a node beyond zoneFillLimit
	awayFromHome        // copies of an item with a home zone, except for the first copy in that zone
	sameZone            // pairs of copies of an item in one zone
	filling             // new copies that fill a node beyond balanceFillLimit
	uneven              // grows with the square of the number of copies on each node, weighted by Cluster.nodeWeights
	bytes               // bytes that have to be copied
	moves               // copies that change their node
	fullness            // MiB that the chosen nodes already hold, so that emptier nodes win ties
	costComponents
)

const (
	// smallShard is added to the size of every shard when nodes are compared, so that size
	// differences among small shards do not move replicas.
	smallShard = 64 << 20
	// quietShard is added to the operations per second of every shard when nodes are compared, so
	// that load differences among quiet shards do not move leaders.
	quietShard = 100

	// Replicas are exchanged only if that reduces the weight of the fuller node by at least
	// replicaExchange percent.
	replicaExchange = 10
	// An exchange of leaders starts if it reduces the load of the busier node by leaderExchange
	// percent, and continues as long as it gains leaderExchangeEnd percent. After that, every load
	// can grow or shrink by 12 % before leaders are exchanged again, because 1.12 * 1.12 < (100 -
	// 5) / (100 - 25).
	leaderExchange, leaderExchangeEnd = 25, 5
)

// waits returns the reason why a shard must not be changed at the moment, or the zero reason if it
// may be changed. Changing the replicas requires a leader and a majority. A shard also waits while
// one of its nodes is temporarily unreachable, because any change during that time would add risk.
func (c *Cluster) waits(s *Shard) reason {
	reachable := c.reachableVoters(s)
	unreachable := without(s.Voters, reachable)
	switch {
	case len(s.Voters) == 0:
		return reason{} // Create will place it
	case 2*len(reachable) <= len(s.Voters):
		return reason{"there is no majority of ", ": start " + named("node", unreachable)}
	case !slices.Contains(reachable, s.Leader):
		return reason{"there is no leader of ", " at the moment: try again"}
	}
	for _, name := range unreachable {
		if !c.leaves(c.node(name)) {
			return reason{
				"no replica is moved in ",
				fmt.Sprintf(" until node %s answers or has been unreachable for %v", name, c.ReplaceAfter),
			}
		}
	}
	for _, name := range s.Learners {
		if n := c.node(name); !n.isReachable() && !c.leaves(n) && n.UnreachableFor < learnerTimeout {
			return reason{
				"no replica is moved in ",
				fmt.Sprintf(" until node %s answers or has been unreachable for %v", name, learnerTimeout),
			}
		}
	}
	return reason{}
}

// learnerTimeout is how long a node may be unreachable before the copies to it are abandoned. The
// grace period is needed because a node that is receiving large snapshots can easily miss a call.
const learnerTimeout = 10 * time.Second

// target computes the desired placement. For each shard it returns the nodes that should hold its
// voters, and the node that should lead it, or "" if no node can.
func (c *Cluster) target() (voters [][]string, leaders []string) {
	zones, nodeWeights, room := c.zones(), c.nodeWeights(), c.room(balanceFillLimit)
	capacity := make([]int64, len(c.Nodes))
	for i, n := range c.Nodes {
		capacity[i] = n.FreeBytes
	}
	items := c.replicaItems()
	at := assignWithCapacity(items, zones, nodeWeights, capacity, softLimit{overfilling, c.room(zoneFillLimit)},
		softLimit{filling, room})
	replicas := newSpread(items, at, zones, nodeWeights, room)
	replicas.exchange(replicaExchange, replicaExchange)
	at = replicas.nodeIndexes()
	c.relieve(items, at)

	items, nodeWeights = c.leaderItems(at), slices.Repeat([]int64{1}, len(zones)) // leading takes no space
	leads := newSpread(items, assign(items, zones, nodeWeights), zones, nodeWeights,
		slices.Repeat([]int64{math.MaxInt64 / 2}, len(zones)))
	leads.exchange(leaderExchange, leaderExchangeEnd)
	for i, nodeIndexes := range leads.nodeIndexes() {
		names, leader := []string{}, ""
		for _, nodeIndex := range at[i] {
			names = append(names, c.Nodes[nodeIndex].Name)
		}
		for _, nodeIndex := range nodeIndexes {
			leader = c.Nodes[nodeIndex].Name
		}
		voters, leaders = append(voters, names), append(leaders, leader)
	}
	return voters, leaders
}

// zones numbers the zones, starting at 1, and returns the zone number of each node.
func (c *Cluster) zones() (numbers []int) {
	var names []string
	for _, n := range c.Nodes {
		i := slices.Index(names, n.Zone)
		if i < 0 {
			i, names = len(names), append(names, n.Zone)
		}
		numbers = append(numbers, 1+i)
	}
	return numbers
}

// replicaItems returns one solver item for each shard. Its choices are the nodes that may hold the
// shard's voters.
func (c *Cluster) replicaItems() []item {
	items := make([]item, len(c.Shards))
	full, home := make([]int64, len(c.Nodes)), c.leaderZoneNumber()
	for nodeIndex, n := range c.Nodes {
		_, held := c.held(n.Name)
		full[nodeIndex] = held >> 20
	}
	for i := range c.Shards {
		s := &c.Shards[i]
		it := item{copies: c.Factor, weight: s.Bytes + smallShard, home: home}
		waits := c.waits(s) != reason{}
		if waits {
			it.copies = len(s.Voters)
		}
		spare := c.spareOnFailingDisks(s, it.copies)
		for nodeIndex := range c.Nodes {
			n := &c.Nodes[nodeIndex]
			votes, learns := slices.Contains(s.Voters, n.Name), slices.Contains(s.Learners, n.Name)
			switch {
			case slices.Contains(spare, n.Name):
			case votes && c.leaves(n) && !n.isReachable():
				it.choices = append(it.choices, choice{nodeIndex, cost{leaving: 2}})
			case votes && c.leaves(n):
				it.choices = append(it.choices, choice{nodeIndex, cost{leaving: 1}})
			case votes, learns && n.usable() && !waits:
				it.choices = append(it.choices, choice{nodeIndex, cost{fullness: full[nodeIndex]}})
			case n.usable() && s.Bytes <= n.FreeBytes && !waits:
				it.choices = append(it.choices, choice{
					nodeIndex, cost{bytes: s.Bytes, moves: 1, fullness: full[nodeIndex]},
				})
			}
		}
		items[i] = it
	}
	return items
}

// spareOnFailingDisks returns the voters on failing disks that the shard can do without. After
// their removal the shard still has the needed number of voters, and these span as many zones as
// that number of its current voters can.
func (c *Cluster) spareOnFailingDisks(s *Shard, needed int) (spare []string) {
	kept := c.staying(s.Voters)
	for _, name := range s.Voters {
		rest := without(kept, []string{name})
		if c.node(name).DiskFails && len(rest) < len(kept) && len(rest) >= needed &&
			c.countZones(rest) >= min(c.countZones(kept), needed) {
			kept, spare = rest, append(spare, name)
		}
	}
	return spare
}

// countZones returns the number of distinct zones of the nodes.
func (c *Cluster) countZones(nodes []string) int {
	zones := map[string]bool{}
	for _, name := range nodes {
		zones[c.node(name).Zone] = true
	}
	return len(zones)
}

// leaderItems returns one solver item for each shard. Its choices are the nodes that may lead the
// shard, given the node indexes of its voters in at.
func (c *Cluster) leaderItems(at [][]int) []item {
	items := make([]item, len(c.Shards))
	for i := range c.Shards {
		s := &c.Shards[i]
		it := item{copies: 1, weight: s.Load + quietShard}
		var failing []choice
		for _, nodeIndex := range at[i] {
			n, price := &c.Nodes[nodeIndex], cost{}
			if n.Name != s.Leader {
				price[moves] = 1
			}
			if n.Draining {
				price[leaving] = 1
			}
			switch {
			case !n.isReachable() || (c.waits(s) != reason{} && n.Name != s.Leader):
			case (n.DiskFails || n.SlowLink) && n.Name != s.Leader:
				failing = append(failing, choice{nodeIndex, price})
			default:
				it.choices = append(it.choices, choice{nodeIndex, price})
			}
		}
		if len(it.choices) == 0 { // no healthy candidate is left, so accept one with a failing disk or a slow link
			it.choices = failing
		}
		it.choices = c.preferLeaderZone(it.choices)
		items[i] = it
	}
	return items
}

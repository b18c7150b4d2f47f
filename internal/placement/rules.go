package placement

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// cost is compared from left to right: a component counts only if all before it are equal.
type cost [costComponents]int64

// The components of a cost, the most important first.
const (
	unplaced     = iota // copies without a place
	leaving             // copies on places that shall become empty
	overfilling         // new copies that fill a node beyond zonesUpTo
	awayFromHome        // copies of an item that has a home, besides one that is there
	sameZone            // pairs of copies of an item in one zone
	filling             // new copies that fill a node beyond evenUpTo
	uneven              // rises with the square of the number of copies on each place, by its share
	bytes               // that are copied
	moves               // copies that are not where they were
	fullness            // weight that the places had before
	costComponents
)

const (
	// smallShard: differences of so many bytes between shards are no reason to move a replica.
	smallShard = 64 << 20
	// quietShard: differences of so many operations per second are no reason to hand over
	// leadership.
	quietShard = 100

	// Replicas are exchanged only if the fuller of two nodes gets rid of so many percent.
	replicaExchange = 10
	// Leaders are exchanged if the busier of two nodes gets rid of so many percent of its load, and
	// then as long as it gets rid of leaderExchangeEnd. After that, each load may grow or shrink by
	// 12 % before leaders are exchanged again: 1.12 * 1.12 < (100 - 5) / (100 - 25).
	leaderExchange, leaderExchangeEnd = 25, 5
)

// waits says why a shard has to stay as it is; the reason is empty if it has not. Only a leader can
// change the replicas. While one of them is unreachable for a moment, each change would add a risk.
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
			return reason{"no replica is moved in ", fmt.Sprintf(" until node %s answers or has been unreachable for %v", name, c.ReplaceAfter)}
		}
	}
	for _, name := range s.Learners {
		if n := c.node(name); !n.isReachable() && !c.leaves(n) && n.UnreachableFor < learnerTimeout {
			return reason{"no replica is moved in ", fmt.Sprintf(" until node %s answers or has been unreachable for %v", name, learnerTimeout)}
		}
	}
	return reason{}
}

// learnerTimeout is how long a node may be unreachable before the copies to it are given up. One
// that receives large snapshots may well miss a call.
const learnerTimeout = 10 * time.Second

// target is where the replicas and leaders shall be: for each shard the names of nodes, and one of
// them, "" if none can lead.
func (c *Cluster) target() (voters [][]string, leaders []string) {
	zones, shares, room := c.zones(), c.shares(), c.room(evenUpTo)
	capacity := make([]int64, len(c.Nodes))
	for i, n := range c.Nodes {
		capacity[i] = n.FreeBytes
	}
	items := c.replicaItems()
	at := assignWithCapacity(items, zones, shares, capacity, softLimit{overfilling, c.room(zonesUpTo)}, softLimit{filling, room})
	replicas := newSpread(items, at, zones, shares, room)
	replicas.exchange(replicaExchange, replicaExchange)
	at = replicas.places()
	c.relieve(items, at)

	items, shares = c.leaderItems(at), slices.Repeat([]int64{1}, len(zones)) // leading takes no space
	leads := newSpread(items, assign(items, zones, shares), zones, shares, slices.Repeat([]int64{math.MaxInt64 / 2}, len(zones)))
	leads.exchange(leaderExchange, leaderExchangeEnd)
	for i, places := range leads.places() {
		names, leader := []string{}, ""
		for _, place := range at[i] {
			names = append(names, c.Nodes[place].Name)
		}
		for _, place := range places {
			leader = c.Nodes[place].Name
		}
		voters, leaders = append(voters, names), append(leaders, leader)
	}
	return voters, leaders
}

// zones numbers the zones from 1, and returns the number of each node's.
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

// replicaItems says where the replicas of each shard may be.
func (c *Cluster) replicaItems() []item {
	items := make([]item, len(c.Shards))
	full, home := make([]int64, len(c.Nodes)), c.leaderZoneNumber()
	for place, n := range c.Nodes {
		_, held := c.held(n.Name)
		full[place] = held >> 20
	}
	for i := range c.Shards {
		s := &c.Shards[i]
		it := item{copies: c.Factor, weight: s.Bytes + smallShard, home: home}
		waits := c.waits(s) != reason{}
		if waits {
			it.copies = len(s.Voters)
		}
		spare := c.spareOnFailingDisks(s, it.copies)
		for place := range c.Nodes {
			n := &c.Nodes[place]
			votes, learns := slices.Contains(s.Voters, n.Name), slices.Contains(s.Learners, n.Name)
			switch {
			case slices.Contains(spare, n.Name):
			case votes && c.leaves(n) && !n.isReachable():
				it.choices = append(it.choices, choice{place, cost{leaving: 2}})
			case votes && c.leaves(n):
				it.choices = append(it.choices, choice{place, cost{leaving: 1}})
			case votes, learns && n.usable() && !waits:
				it.choices = append(it.choices, choice{place, cost{fullness: full[place]}})
			case n.usable() && s.Bytes <= n.FreeBytes && !waits:
				it.choices = append(it.choices, choice{place, cost{bytes: s.Bytes, moves: 1, fullness: full[place]}})
			}
		}
		items[i] = it
	}
	return items
}

// spareOnFailingDisks lists the voters on failing disks that a shard can do without: it keeps as
// many replicas as it needs, and as many zones as these can be in.
func (c *Cluster) spareOnFailingDisks(s *Shard, needed int) (spare []string) {
	kept := c.staying(s.Voters)
	for _, name := range s.Voters {
		rest := without(kept, []string{name})
		if c.node(name).DiskFails && len(rest) < len(kept) && len(rest) >= needed && c.countZones(rest) >= min(c.countZones(kept), needed) {
			kept, spare = rest, append(spare, name)
		}
	}
	return spare
}

// countZones is in how many zones the nodes are.
func (c *Cluster) countZones(nodes []string) int {
	zones := map[string]bool{}
	for _, name := range nodes {
		zones[c.node(name).Zone] = true
	}
	return len(zones)
}

// leaderItems says which nodes may lead each shard, given the places of its replicas.
func (c *Cluster) leaderItems(at [][]int) []item {
	items := make([]item, len(c.Shards))
	for i := range c.Shards {
		s := &c.Shards[i]
		it := item{copies: 1, weight: s.Load + quietShard}
		var failing []choice
		for _, place := range at[i] {
			n, price := &c.Nodes[place], cost{}
			if n.Name != s.Leader {
				price[moves] = 1
			}
			if n.Draining {
				price[leaving] = 1
			}
			switch {
			case !n.isReachable() || c.waits(s) != reason{} && n.Name != s.Leader:
			case (n.DiskFails || n.SlowLink) && n.Name != s.Leader:
				failing = append(failing, choice{place, price})
			default:
				it.choices = append(it.choices, choice{place, price})
			}
		}
		if len(it.choices) == 0 { // the leader's replica will be removed, so another must lead
			it.choices = failing
		}
		it.choices = c.preferLeaderZone(it.choices)
		items[i] = it
	}
	return items
}

package placement

import (
	"fmt"
	"math"
	"slices"
	"time"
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

// reason says why shards cannot be as they should: the text before and after their numbers.
type reason struct{ before, after string }

// waits says why a shard has to stay as it is; the reason is empty if it has not. Only a leader can
// change the replicas. While one of them is silent for a moment, each change would add a risk.
func (c *Cluster) waits(s *Shard) reason {
	answering := c.answering(s)
	silent := without(s.Voters, answering)
	switch {
	case len(s.Voters) == 0:
		return reason{} // Create will place it
	case 2*len(answering) <= len(s.Voters):
		return reason{"there is no majority of ", ": start " + named("node", silent)}
	case !slices.Contains(answering, s.Leader):
		return reason{"there is no leader of ", " at the moment: try again"}
	}
	for _, name := range silent {
		if !c.leaves(c.node(name)) {
			return reason{"no replica is moved in ", fmt.Sprintf(" until node %s answers or has been silent for %v", name, c.ReplaceAfter)}
		}
	}
	for _, name := range s.Learners {
		if n := c.node(name); !n.answers() && !c.leaves(n) && n.SilentFor < learnerPatience {
			return reason{"no replica is moved in ", fmt.Sprintf(" until node %s answers or has been silent for %v", name, learnerPatience)}
		}
	}
	return reason{}
}

// learnerPatience is how long a node may be silent before the copies to it are given up. One that
// receives large snapshots may well miss a question.
const learnerPatience = 10 * time.Second

// target is where the replicas and leaders shall be: for each shard the names of nodes, and one of
// them, "" if none can lead.
func (c *Cluster) target() (voters [][]string, leaders []string) {
	zones := c.zones()
	room := make([]int64, len(c.Nodes))
	for i, n := range c.Nodes {
		room[i] = n.Room
	}
	items := c.replicaItems()
	at := assignWithRoom(items, zones, room)
	replicas := newSpread(items, at, zones, room)
	replicas.exchange(replicaExchange, replicaExchange)
	at = replicas.places()

	items = c.leaderItems(at)
	leads := newSpread(items, assign(items, zones), zones, slices.Repeat([]int64{math.MaxInt64 / 2}, len(zones)))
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

// zones numbers the zones, and returns the number of each node's.
func (c *Cluster) zones() (numbers []int) {
	var names []string
	for _, n := range c.Nodes {
		i := slices.Index(names, n.Zone)
		if i < 0 {
			i, names = len(names), append(names, n.Zone)
		}
		numbers = append(numbers, i)
	}
	return numbers
}

// replicaItems says where the replicas of each shard may be.
func (c *Cluster) replicaItems() []item {
	items := make([]item, len(c.Shards))
	full := make([]int64, len(c.Nodes))
	for place, n := range c.Nodes {
		_, held := c.held(n.Name)
		full[place] = held >> 20
	}
	for i := range c.Shards {
		s := &c.Shards[i]
		it := item{copies: c.Factor, weight: s.Bytes + smallShard}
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
			case votes && c.leaves(n) && !n.answers():
				it.choices = append(it.choices, choice{place, cost{leaving: 2}})
			case votes && c.leaves(n):
				it.choices = append(it.choices, choice{place, cost{leaving: 1}})
			case votes, learns && n.usable() && !waits:
				it.choices = append(it.choices, choice{place, cost{fullness: full[place]}})
			case n.usable() && s.Bytes <= n.Room && !waits:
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
			case !n.answers() || c.waits(s) != reason{} && n.Name != s.Leader:
			case (n.DiskFails || n.SlowLink) && n.Name != s.Leader:
				failing = append(failing, choice{place, price})
			default:
				it.choices = append(it.choices, choice{place, price})
			}
		}
		if len(it.choices) == 0 { // the leader's replica will be removed, so another must lead
			it.choices = failing
		}
		items[i] = it
	}
	return items
}

// assignWithRoom is assign without more bytes for a place than it has room for. Each shard alone
// fits, or it would have no such choice. Where several do not fit together, one loses the choice,
// and all is assigned again. So it may miss a placement where the room is hardly enough.
func assignWithRoom(items []item, zones []int, room []int64) [][]int {
	for {
		at := assign(items, zones)
		i, place := tooMuch(items, at, room)
		if i < 0 {
			return at
		}
		items[i].choices = slices.DeleteFunc(items[i].choices, func(c choice) bool { return c.place == place })
	}
}

// tooMuch finds a copy that does not fit on its place beside the others: the smallest that makes
// enough room, or else the largest. It returns -1 if all fit.
func tooMuch(items []item, at [][]int, room []int64) (index, place int) {
	copied := make([]int64, len(room))
	each(items, at, func(_ int, c choice) { copied[c.place] += c.cost[bytes] })
	for place, sum := range copied {
		excess := sum - max(room[place], 0)
		if excess <= 0 {
			continue
		}
		index, size := -1, int64(0)
		each(items, at, func(i int, c choice) {
			b := c.cost[bytes]
			if c.place == place && b > 0 && (index < 0 || b >= excess && (size < excess || b < size) || b < excess && b > size) {
				index, size = i, b
			}
		})
		return index, place
	}
	return -1, -1
}

// each calls f for each copy, with the choice that it has.
func each(items []item, at [][]int, f func(i int, c choice)) {
	for i, it := range items {
		for _, c := range it.choices {
			if slices.Contains(at[i], c.place) {
				f(i, c)
			}
		}
	}
}

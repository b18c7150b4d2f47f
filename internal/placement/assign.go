package placement

import "slices"

// item is something that the solver assigns to nodes: either the replicas of one shard, or the
// leadership of one shard. Each replica, or the single leadership, is called a copy of the item.
// The solver identifies a node by its index in Cluster.Nodes.
type item struct {
	copies  int
	weight  int64 // weight of one copy; spread.exchange evens out these weights
	home    int   // number of the zone that should hold one of the copies; 0 means no preference
	choices []choice
}

// choice is a node that may hold a copy of an item, and the cost of putting the copy there.
type choice struct {
	nodeIndex int
	cost      cost
}

func (a cost) plus(b cost, times int64) cost {
	for i := range a {
		a[i] += b[i] * times
	}
	return a
}

func (a cost) less(b cost) bool {
	for i := range a {
		if a[i] != b[i] {
			return a[i] < b[i]
		}
	}
	return false
}

// assign chooses a node for each copy of each item so that the total cost is minimal. It returns
// the node indexes of each item. Both zones and nodeWeights are indexed by node: zones holds the
// zone number, and nodeWeights holds how heavily one copy counts on that node (see
// Cluster.nodeWeights).
//
// The problem is solved as a minimum-cost flow, in which each copy flows from its item through a
// zone and a node to the sink. The price of an arc can rise with its flow, which makes an even
// distribution the cheapest. The n-th copy on a node costs n times that node's entry in
// nodeWeights, as in D'Hondt's method of apportionment. This minimizes the highest weighted number
// of copies on any node.
func assign(items []item, zones []int, nodeWeights []int64) [][]int {
	const sink = 0
	g := newGraph(1 + len(zones))
	for nodeIndex := range zones {
		g.add(arc{
			from:  1 + nodeIndex,
			to:    sink,
			limit: len(items),
			price: cost{uneven: nodeWeights[nodeIndex]},
			rise:  cost{uneven: nodeWeights[nodeIndex]},
		})
	}
	arcs := make([][]int, len(items)) // index of the arc for each choice of each item
	for i, it := range items {
		from := g.vertex()
		g.add(arc{from: from, to: sink, limit: it.copies, price: cost{unplaced: 1}})
		inZone := map[int]int{}
		for _, c := range it.choices {
			if c.cost[leaving] > 0 { // a leaving node counts neither for zones nor for an even distribution
				arcs[i] = append(arcs[i], g.add(arc{from: from, to: sink, limit: 1, price: c.cost}))
				continue
			}
			zone := zones[c.nodeIndex]
			if inZone[zone] == 0 {
				inZone[zone] = g.vertex()
				it.enterZone(g, zone, from, inZone[zone])
			}
			arcs[i] = append(arcs[i], g.add(arc{from: inZone[zone], to: 1 + c.nodeIndex, limit: 1, price: c.cost}))
		}
		for range it.copies {
			g.push(from, sink)
		}
	}
	nodeIndexes := make([][]int, len(items))
	for i, it := range items {
		for j, c := range it.choices {
			if g.arcs[arcs[i][j]].flow > 0 {
				nodeIndexes[i] = append(nodeIndexes[i], c.nodeIndex)
			}
		}
	}
	return nodeIndexes
}

// enterZone adds the arcs that lead from the vertex of an item to the item's vertex for one zone.
func (it item) enterZone(g *graph, zone, from, to int) {
	entry := arc{from: from, to: to, limit: it.copies, rise: cost{sameZone: 1}}
	if it.home != 0 {
		entry.price[awayFromHome] = 1
	}
	if zone == it.home { // the first copy in the home zone costs nothing
		g.add(arc{from: from, to: to, limit: 1})
		entry.price[sameZone] = 1
	}
	g.add(entry)
}

// assignWithCapacity is like assign, but never copies more bytes to a node than its capacity
// allows. Each shard fits on its own, because otherwise the node would not be among its choices. If
// several shards do not fit on a node together, one of them loses that choice and the assignment is
// repeated. This is a heuristic, so it can miss a valid placement when capacity is tight. Copies
// that exceed one of the soft limits are allowed, but cost more.
func assignWithCapacity(items []item, zones []int, nodeWeights, capacity []int64, limits ...softLimit) [][]int {
	for {
		at := assign(items, zones, nodeWeights)
		if slices.ContainsFunc(limits, func(l softLimit) bool { return l.charge(items, at) }) {
			continue
		}
		i, nodeIndex := findOverflow(items, at, capacity)
		if i < 0 {
			return at
		}
		items[i].choices = slices.DeleteFunc(items[i].choices, func(c choice) bool { return c.nodeIndex == nodeIndex })
	}
}

// softLimit says how many bytes (room, indexed by node) may be copied to each node for free. Copies
// beyond that incur a cost in the given cost component.
type softLimit struct {
	component int
	room      []int64
}

// charge reports whether the assignment at sends some node more bytes than its room without paying
// the cost for it. On such a node, the copies that fit remain free, and charge adds the cost to
// every other choice that does not fit next to them. A choice that is larger than the whole room
// always gets the cost.
func (l softLimit) charge(items []item, at [][]int) (charged bool) {
	type copyOn struct{ item, nodeIndex int }
	left, exceeded, fits := slices.Clone(l.room), make([]bool, len(l.room)), map[copyOn]bool{}
	each(items, at, func(i int, c choice) {
		switch size := c.cost[bytes]; {
		case size == 0 || c.cost[l.component] > 0:
		case size <= left[c.nodeIndex]:
			left[c.nodeIndex] -= size
			fits[copyOn{i, c.nodeIndex}] = true
		default:
			exceeded[c.nodeIndex], charged = true, true
		}
	})
	for i, it := range items {
		for j, c := range it.choices {
			size := c.cost[bytes]
			if size > max(l.room[c.nodeIndex], 0) ||
				(exceeded[c.nodeIndex] && size > max(left[c.nodeIndex], 0) && !fits[copyOn{i, c.nodeIndex}]) {
				it.choices[j].cost[l.component] = 1
			}
		}
	}
	return charged
}

// findOverflow finds a node that would receive more bytes than its capacity allows, and returns an
// item to take off that node, together with the node's index. It picks the smallest copy that
// removes the excess, or the largest copy if none is big enough. It returns -1, -1 if all copies
// fit.
func findOverflow(items []item, at [][]int, capacity []int64) (index, nodeIndex int) {
	copied := make([]int64, len(capacity))
	each(items, at, func(_ int, c choice) { copied[c.nodeIndex] += c.cost[bytes] })
	for nodeIndex, sum := range copied {
		excess := sum - max(capacity[nodeIndex], 0)
		if excess <= 0 {
			continue
		}
		index, size := -1, int64(0)
		each(items, at, func(i int, c choice) {
			b := c.cost[bytes]
			if c.nodeIndex == nodeIndex && b > 0 &&
				(index < 0 || (b >= excess && (size < excess || b < size)) || (b < excess && b > size)) {
				index, size = i, b
			}
		})
		return index, nodeIndex
	}
	return -1, -1
}

// each calls f for every assigned copy, with the index of its item and the choice that was taken.
func each(items []item, at [][]int, f func(i int, c choice)) {
	for i, it := range items {
		for _, c := range it.choices {
			if slices.Contains(at[i], c.nodeIndex) {
				f(i, c)
			}
		}
	}
}

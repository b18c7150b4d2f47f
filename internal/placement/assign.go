package placement

import "slices"

// item is something that needs places: the replicas of a shard, or its leadership.
type item struct {
	copies  int
	weight  int64 // of a copy, for exchange
	home    int   // the zone in which one copy shall be; 0: none
	choices []choice
}

// choice is a place that an item may have, and what that costs.
type choice struct {
	place int
	cost  cost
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

// assign gives each item its copies' places at the least cost of all. It returns the places of each
// item. zones has the zone of each place, and shares how much a copy counts there.
//
// This is a flow of least cost: each copy flows from its item through a zone and a place to the
// sink. An arc's price may rise with its flow, so that even numbers cost least. The n-th copy on a
// place costs n shares, as in D'Hondt's method: so the place with the most shares has as few as
// possible.
func assign(items []item, zones []int, shares []int64) [][]int {
	const sink = 0
	g := newGraph(1 + len(zones))
	for place := range zones {
		g.add(arc{from: 1 + place, to: sink, limit: len(items), price: cost{uneven: shares[place]}, rise: cost{uneven: shares[place]}})
	}
	arcs := make([][]int, len(items)) // of each choice
	for i, it := range items {
		from := g.vertex()
		g.add(arc{from: from, to: sink, limit: it.copies, price: cost{unplaced: 1}})
		inZone := map[int]int{}
		for _, c := range it.choices {
			if c.cost[leaving] > 0 { // zones and even numbers do not matter there
				arcs[i] = append(arcs[i], g.add(arc{from: from, to: sink, limit: 1, price: c.cost}))
				continue
			}
			zone := zones[c.place]
			if inZone[zone] == 0 {
				inZone[zone] = g.vertex()
				it.enterZone(g, zone, from, inZone[zone])
			}
			arcs[i] = append(arcs[i], g.add(arc{from: inZone[zone], to: 1 + c.place, limit: 1, price: c.cost}))
		}
		for range it.copies {
			g.push(from, sink)
		}
	}
	places := make([][]int, len(items))
	for i, it := range items {
		for j, c := range it.choices {
			if g.arcs[arcs[i][j]].flow > 0 {
				places[i] = append(places[i], c.place)
			}
		}
	}
	return places
}

// enterZone adds the arcs from the vertex of an item to that of one of its zones.
func (it item) enterZone(g *graph, zone, from, to int) {
	entry := arc{from: from, to: to, limit: it.copies, rise: cost{sameZone: 1}}
	if it.home != 0 {
		entry.price[awayFromHome] = 1
	}
	if zone == it.home { // the first copy is free
		g.add(arc{from: from, to: to, limit: 1})
		entry.price[sameZone] = 1
	}
	g.add(entry)
}

// assignWithCapacity is assign without more bytes for a place than it has capacity for. Each shard
// alone fits, or it would have no such choice. Where several do not fit together, one loses the
// choice, and all is assigned again. So it may miss a placement where the capacity is hardly
// enough. Copies beyond a soft limit cost more.
func assignWithCapacity(items []item, zones []int, shares, capacity []int64, limits ...softLimit) [][]int {
	for {
		at := assign(items, zones, shares)
		if slices.ContainsFunc(limits, func(l softLimit) bool { return l.charge(items, at) }) {
			continue
		}
		i, place := tooMuch(items, at, capacity)
		if i < 0 {
			return at
		}
		items[i].choices = slices.DeleteFunc(items[i].choices, func(c choice) bool { return c.place == place })
	}
}

// softLimit is how many bytes may be copied to each place without a cost in some component.
type softLimit struct {
	component int
	room      []int64
}

// charge finds the places that get more than their room at no cost, and reports whether there are
// any. The copies that fit there stay free. Other choices that do not fit beside them get the cost.
func (l softLimit) charge(items []item, at [][]int) (charged bool) {
	type copyOn struct{ item, place int }
	left, exceeded, fits := slices.Clone(l.room), make([]bool, len(l.room)), map[copyOn]bool{}
	each(items, at, func(i int, c choice) {
		switch size := c.cost[bytes]; {
		case size == 0 || c.cost[l.component] > 0:
		case size <= left[c.place]:
			left[c.place] -= size
			fits[copyOn{i, c.place}] = true
		default:
			exceeded[c.place], charged = true, true
		}
	})
	for i, it := range items {
		for j, c := range it.choices {
			size := c.cost[bytes]
			if size > max(l.room[c.place], 0) || exceeded[c.place] && size > max(left[c.place], 0) && !fits[copyOn{i, c.place}] {
				it.choices[j].cost[l.component] = 1
			}
		}
	}
	return charged
}

// tooMuch finds a copy that does not fit on its place beside the others: the smallest that frees
// enough capacity, or else the largest. It returns -1 if all fit.
func tooMuch(items []item, at [][]int, capacity []int64) (index, place int) {
	copied := make([]int64, len(capacity))
	each(items, at, func(_ int, c choice) { copied[c.place] += c.cost[bytes] })
	for place, sum := range copied {
		excess := sum - max(capacity[place], 0)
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

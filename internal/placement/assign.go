package placement

import "slices"

// item is something that needs places: the replicas of a shard, or its leadership.
type item struct {
	copies  int
	weight  int64 // of a copy, for exchange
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
// item. zones has the zone of each place.
//
// This is a flow of least cost: each copy flows from its item through a zone and a place to the
// sink. An arc's price may rise with its flow, so that even numbers cost least.
func assign(items []item, zones []int) [][]int {
	const sink = 0
	g := newGraph(1 + len(zones))
	for place := range zones {
		g.add(arc{from: 1 + place, to: sink, limit: len(items), price: cost{uneven: 1}, rise: cost{uneven: 2}})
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
				g.add(arc{from: from, to: inZone[zone], limit: it.copies, rise: cost{sameZone: 1}})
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

// assignWithCapacity is assign without more bytes for a place than it has capacity for. Each shard
// alone fits, or it would have no such choice. Where several do not fit together, one loses the
// choice, and all is assigned again. So it may miss a placement where the capacity is hardly
// enough.
func assignWithCapacity(items []item, zones []int, capacity []int64) [][]int {
	for {
		at := assign(items, zones)
		i, place := tooMuch(items, at, capacity)
		if i < 0 {
			return at
		}
		items[i].choices = slices.DeleteFunc(items[i].choices, func(c choice) bool { return c.place == place })
	}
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

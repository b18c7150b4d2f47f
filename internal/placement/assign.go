package placement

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

// cost is compared from left to right: a lower part counts only if all parts before it are equal.
type cost [7]int64

// The parts of a cost.
const (
	unplaced = iota // copies without a place
	leaving         // copies on places that shall become empty
	sameZone        // pairs of copies of an item in one zone
	uneven          // sum of the squares of the numbers of copies on each place
	bytes           // that are copied
	moves           // copies that are not where they were
	fullness        // weight that the places had before
)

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

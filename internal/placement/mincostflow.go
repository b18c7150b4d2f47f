package placement

import (
	"container/heap"
	"slices"
)

// graph carries a flow of least cost, which grows by one unit at a time along the cheapest path:
// the method of successive shortest paths (Ahuja, Magnanti and Orlin, "Network Flows", 1993,
// section 9.7, and 14.5 for prices that rise). Costs need only be added and compared, so a list of
// numbers that is compared from left to right works as well as one number.
type graph struct {
	arcs []arc
	of   [][]int // the arcs that begin or end at a vertex
	// potential keeps the price of each arc that can be used at 0 or above, as Dijkstra's algorithm
	// needs: price + potential[from] - potential[to].
	potential []cost
}

// arc costs price for the first unit, and rise more for each further one.
type arc struct {
	from, to    int
	flow, limit int
	price, rise cost
}

func newGraph(vertices int) *graph {
	return &graph{of: make([][]int, vertices), potential: make([]cost, vertices)}
}

func (g *graph) vertex() int {
	g.of = append(g.of, nil)
	g.potential = append(g.potential, cost{})
	return len(g.of) - 1
}

func (g *graph) add(a arc) (index int) {
	g.arcs = append(g.arcs, a)
	index = len(g.arcs) - 1
	g.of[a.from] = append(g.of[a.from], index)
	g.of[a.to] = append(g.of[a.to], index)
	return index
}

// step is where one unit can go from a vertex by an arc, and its price. Against the arc's direction
// it takes a unit back.
func (g *graph) step(vertex, index int) (to int, price cost, ok bool) {
	a := &g.arcs[index]
	if a.from == vertex {
		return a.to, a.price.plus(a.rise, int64(a.flow)), a.flow < a.limit
	}
	return a.from, cost{}.plus(a.price, -1).plus(a.rise, 1-int64(a.flow)), a.flow > 0
}

// push sends one unit along the cheapest path. There must be a path.
func (g *graph) push(from, to int) {
	by := g.cheapestPath(from, to)
	for v := to; v != from; {
		if a := &g.arcs[by[v]]; a.to == v {
			a.flow++
			v = a.from
		} else {
			a.flow--
			v = a.to
		}
	}
}

// cheapestPath finds the arc that leads to each vertex on the path, by Dijkstra's algorithm, and
// brings the potentials up to date.
func (g *graph) cheapestPath(from, to int) (by []int) {
	by = slices.Repeat([]int{-1}, len(g.of))
	distance := make([]cost, len(g.of))
	done := make([]bool, len(g.of))
	open, closed := &queue{{vertex: from}}, []int{}
	for {
		v := heap.Pop(open).(reached).vertex
		if v == to {
			break
		}
		if done[v] { // it was reached again, by a cheaper path
			continue
		}
		closed, done[v] = append(closed, v), true
		for _, index := range g.of[v] {
			w, price, ok := g.step(v, index)
			if !ok || done[w] {
				continue
			}
			d := distance[v].plus(price, 1).plus(g.potential[v], 1).plus(g.potential[w], -1)
			if by[w] < 0 || d.less(distance[w]) {
				distance[w], by[w] = d, index
				heap.Push(open, reached{w, d})
			}
		}
	}
	for _, v := range closed {
		g.potential[v] = g.potential[v].plus(distance[v], 1).plus(distance[to], -1)
	}
	return by
}

// reached is a vertex and its distance by some path.
type reached struct {
	vertex   int
	distance cost
}

// queue is a heap with the least distance first, and of equal ones the vertex that was made first.
type queue []reached

func (q queue) Len() int      { return len(q) }
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q queue) Less(i, j int) bool {
	if q[i].distance == q[j].distance {
		return q[i].vertex < q[j].vertex
	}
	return q[i].distance.less(q[j].distance)
}
func (q *queue) Push(r any) { *q = append(*q, r.(reached)) }
func (q *queue) Pop() any {
	last := len(*q) - 1
	r := (*q)[last]
	*q = (*q)[:last]
	return r
}

package placement

import (
	"container/heap"
	"slices"
)

// graph computes a minimum-cost flow by the method of successive shortest paths, which adds one
// unit of flow at a time along the cheapest path (Ahuja, Magnanti and Orlin, "Network Flows", 1993,
// section 9.7, and section 14.5 for convex costs). The method only adds and compares costs, so a
// lexicographically ordered vector of numbers works as well as a single number.
type graph struct {
	arcs []arc
	of   [][]int // by vertex: the indexes of the arcs that begin or end there
	// potential holds a value for each vertex such that the reduced price of every usable arc,
	// price + potential[from] - potential[to], is not negative. Dijkstra's algorithm requires that.
	potential []cost
}

// arc is an edge that carries at most limit units of flow. The first unit costs price, and each
// further unit costs rise more than the previous one.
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

// step returns the vertex that one unit of flow reaches when it leaves vertex along the arc with
// this index, the price of doing so, and whether it is possible. Going against the direction of the
// arc cancels a unit of existing flow and refunds its price.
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

// cheapestPath runs Dijkstra's algorithm and updates the potentials. For each vertex on the
// cheapest path, the result holds the index of the arc that leads to that vertex.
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
		if done[v] { // an outdated queue entry: v was already reached by a cheaper path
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

// reached is a queue entry: a vertex and the length of one path to it.
type reached struct {
	vertex   int
	distance cost
}

// queue is a min-heap ordered by distance. Ties go to the vertex that was created first.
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

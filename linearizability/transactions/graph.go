package transactions

import (
	"cmp"
	"slices"
)

// edge says that one transaction comes before another one.
type edge struct {
	from, to       int32
	kind           Dependency
	why            evidence
	needs          Dependency // the highest kind of dependency on which the proof of this edge relies
	key            int32
	earlier, later int32 // versions of key; in a WriteRead edge, earlier is the version that was read
}

// graph holds the dependencies between transactions. Direct real-time edges would be too many, so
// real time is represented by a chain of extra nodes called moments, one for the end of each
// transaction. An edge leads from each transaction to the moment of its end, from each moment to
// the next, and to each transaction from the last moment before its call. The node numbers of the
// moments follow those of the transactions.
type graph struct {
	transactions int32
	edges        []edge  // sorted by from, then by needs
	begin        []int32 // transaction -> index of its first edge; an extra last element marks the end
	moment       []int32 // transaction -> moment of its end, -1 if it did not take effect
	called       []int32 // transactions in order of their calls
	// moment -> index in called of the first transaction called after it; an extra last element
	// marks the end
	calledAt []int32
}

// dependencies makes the graph from what was read and from the order of versions.
func (c *checker) dependencies() *graph {
	var edges []edge
	for _, k := range c.keys {
		edges = c.keyEdges(edges, k)
	}
	g := &graph{transactions: int32(len(c.history)), begin: make([]int32, len(c.history)+1)}
	for _, e := range edges { // counting sort by from
		g.begin[e.from+1]++
	}
	for t := range c.history {
		g.begin[t+1] += g.begin[t]
	}
	free := slices.Clone(g.begin)
	g.edges = make([]edge, len(edges))
	for _, e := range edges {
		g.edges[free[e.from]] = e
		free[e.from]++
	}
	for t := range c.history {
		slices.SortStableFunc(g.edgesOf(int32(t)), func(a, b edge) int {
			return cmp.Or(cmp.Compare(a.needs, b.needs), cmp.Compare(a.kind, b.kind))
		})
	}
	c.moments(g)
	return g
}

func (g *graph) edgesOf(t int32) []edge { return g.edges[g.begin[t]:g.begin[t+1]] }

// needs returns the highest kind of dependency on which the proof of an edge relies.
func needs(kind Dependency, why evidence) Dependency {
	switch why {
	case byTime:
		return RealTime
	case byAtomicity:
		return max(kind, ReadWrite)
	}
	return kind
}

// maxFollowers limits the number of possible successors of a version to which the version's readers
// get a ReadWrite edge. Without a limit, the history of a store that loses most writes would have
// millions of such edges. An omitted edge can hide a cycle, but findOrder still never accepts a
// wrong order.
const maxFollowers = 100

func (c *checker) keyEdges(edges []edge, k *key) []edge {
	add := func(from, to int32, kind Dependency, p pair) {
		if from != to && from != nobody && to != nobody {
			edges = append(edges, edge{from, to, kind, p.why, needs(kind, p.why), k.number, p.earlier, p.later})
		}
	}
	for i := range k.versions {
		v := &k.versions[i]
		for _, r := range v.readers {
			add(v.writer, r, WriteRead, pair{earlier: int32(i)})
		}
	}
	followers := make([]int, len(k.versions))
	for _, p := range k.pairs {
		earlier, writer := &k.versions[p.earlier], k.versions[p.later].writer
		add(earlier.writer, writer, WriteWrite, p)
		if followers[p.earlier]++; followers[p.earlier] > maxFollowers {
			continue
		}
		for _, r := range earlier.readers {
			add(r, writer, ReadWrite, p)
		}
	}
	return edges
}

// moments adds the real-time order.
func (c *checker) moments(g *graph) {
	g.moment = make([]int32, len(c.history))
	for t := range c.history {
		g.moment[t] = -1
		if c.applied(int32(t)) {
			g.called = append(g.called, int32(t))
		}
	}
	ended := slices.Clone(g.called)
	slices.SortStableFunc(ended, func(a, b int32) int { return cmp.Compare(c.history[a].Return, c.history[b].Return) })
	slices.SortStableFunc(g.called, func(a, b int32) int { return cmp.Compare(c.history[a].Call, c.history[b].Call) })
	g.calledAt = make([]int32, len(ended)+1)
	next := 0
	for moment, t := range ended {
		g.moment[t] = int32(moment)
		for next < len(g.called) && c.history[g.called[next]].Call <= c.history[t].Return {
			next++ // called before this moment, or at the same time
		}
		g.calledAt[moment] = int32(next)
	}
	g.calledAt[len(ended)] = int32(len(g.called))
}

// successor returns the i-th successor of a node, or -1 if there is none. It follows only edges
// that need no higher kind of dependency than most.
func (g *graph) successor(node, i int32, most Dependency) int32 {
	if node >= g.transactions {
		return g.afterMoment(node-g.transactions, i)
	}
	at, end := g.begin[node]+i, g.begin[node+1]
	switch {
	case at < end && g.edges[at].needs <= most:
		return g.edges[at].to
	case at == end && most == RealTime && g.moment[node] >= 0:
		return g.transactions + g.moment[node]
	}
	return -1
}

// afterMoment returns the i-th successor of a moment, or -1 if there is none. The successors are
// the next moment, and the transactions that were called between the two moments.
func (g *graph) afterMoment(moment, i int32) int32 {
	if int(moment) < len(g.called)-1 {
		if i == 0 {
			return g.transactions + moment + 1
		}
		i--
	}
	if at := g.calledAt[moment] + i; at < g.calledAt[moment+1] {
		return g.called[at]
	}
	return -1
}

// components returns the strongly connected components that have more than one transaction (Tarjan,
// Depth-first search and linear graph algorithms, 1972).
func (g *graph) components(most Dependency) (groups [][]int32) {
	type frame struct{ node, next int32 }
	nodes := int(g.transactions) + len(g.called)
	found := make([]int32, nodes) // order in which nodes were found, from 1 on
	least := make([]int32, nodes) // Tarjan's lowlink: the lowest value of found that the node is known to reach
	open := make([]bool, nodes)   // whether the node is on stack
	var stack []int32
	var path []frame
	count := int32(0)
	enter := func(node int32) {
		count++
		found[node], least[node], open[node] = count, count, true
		stack = append(stack, node)
		path = append(path, frame{node: node})
	}
	for root := range g.transactions {
		if found[root] == 0 {
			enter(root)
		}
		for len(path) > 0 {
			top := &path[len(path)-1]
			node := top.node
			if to := g.successor(node, top.next, most); to >= 0 {
				top.next++
				if found[to] == 0 {
					enter(to)
				} else if open[to] {
					least[node] = min(least[node], found[to])
				}
				continue
			}
			path = path[:len(path)-1]
			if len(path) > 0 {
				parent := path[len(path)-1].node
				least[parent] = min(least[parent], least[node])
			}
			if least[node] == found[node] {
				var group []int32
				for last := int32(-1); last != node; {
					last = stack[len(stack)-1]
					stack, open[last] = stack[:len(stack)-1], false
					if last < g.transactions {
						group = append(group, last)
					}
				}
				if len(group) > 1 {
					groups = append(groups, group)
				}
			}
		}
	}
	return groups
}

package transactions

import (
	"fmt"
	"slices"
)

// searchCycles records the shortest cycles of the graph as findings, and returns true if the graph
// has no cycle. It looks for the most basic cycles first: those with only write-write dependencies,
// then those that involve reads, and finally those that involve real time. limit is the maximum
// number of steps for each of these searches.
func (c *checker) searchCycles(g *graph, limit int) bool {
	s := &cycleSearch{
		c:        c,
		g:        g,
		limit:    limit,
		reported: make([]bool, g.transactions),
		group:    make([]int32, g.transactions),
		from:     make([]int32, g.transactions),
		visit:    make([]int32, g.transactions),
	}
	none := true
	for _, most := range []Dependency{WriteWrite, WriteRead, ReadWrite, RealTime} {
		s.steps = 0
		for _, group := range g.components(most) {
			none = false
			s.search(group, most)
		}
	}
	return none
}

const (
	// maxSearchSteps limits the search for the shortest cycles of one kind. A search that reaches
	// the limit takes about a second.
	maxSearchSteps = 50_000_000
	// maxRepeatedLength is the maximum length of further cycles that are searched for in a group in
	// which a cycle has already been reported.
	maxRepeatedLength = 2
)

// cycleSearch looks for cycles within a group, which is a strongly connected component of the
// graph.
type cycleSearch struct {
	c        *checker
	g        *graph
	reported []bool  // transactions in a reported cycle; further cycles must not include them
	group    []int32 // transaction -> number of the last group that contained it
	groups   int32
	visit    []int32 // transaction -> number of the last search that visited it
	visits   int32
	from     []int32 // transaction -> edge by which it was found
	steps    int
	limit    int
}

// search reports the shortest cycles of a group. The reported cycles have no transaction in common.
func (s *cycleSearch) search(group []int32, most Dependency) {
	slices.Sort(group)
	s.groups++
	longest, known := len(group), false
	for _, t := range group {
		s.group[t] = s.groups
		known = known || s.reported[t]
	}
	if known {
		longest = maxRepeatedLength
	}
	for length := 1; length <= longest && s.steps < s.limit; length++ {
		found := false
		for _, t := range group {
			if s.reported[t] || s.steps >= s.limit {
				continue
			}
			if circle := s.circle(t, length, most); circle != nil {
				found = true
				s.report(circle)
			}
		}
		if found {
			return
		}
	}
	if !known {
		s.reportUnexplained(group, most)
	}
}

// circle searches breadth-first for a cycle through start with at most length dependencies, and
// returns nil if there is none. If real time is allowed, the path may also end at a transaction
// that had ended before start began, and a real-time edge closes the cycle. One real-time edge is
// always enough: given two such edges, the source of one of them ended before the target of the
// other began, which yields a shorter cycle.
func (s *cycleSearch) circle(start int32, length int, most Dependency) []edge {
	s.visits++
	level := []int32{start}
	for ; length > 0 && len(level) > 0; length-- {
		var next []int32
		for _, t := range level {
			for i := s.g.begin[t]; i < s.g.begin[t+1] && s.g.edges[i].needs <= most; i++ {
				s.steps++
				to := s.g.edges[i].to
				if to == start {
					return append(s.path(start, t), s.g.edges[i])
				}
				if s.visit[to] == s.visits || s.group[to] != s.groups || s.reported[to] {
					continue
				}
				s.visit[to], s.from[to] = s.visits, i
				if most == RealTime && s.c.history[to].Return < s.c.history[start].Call {
					return append(s.path(start, to), edge{from: to, to: start, kind: RealTime, needs: RealTime})
				}
				next = append(next, to)
			}
		}
		level = next
	}
	return nil
}

// path gives the edges by which the search came from start to t.
func (s *cycleSearch) path(start, t int32) []edge {
	var path []edge
	for t != start {
		e := s.g.edges[s.from[t]]
		path = append(path, e)
		t = e.from
	}
	slices.Reverse(path)
	return path
}

func (s *cycleSearch) report(circle []edge) {
	for _, e := range circle {
		s.reported[e.from] = true
	}
	s.c.found.addCircle(s.c, s.c.classify(circle), circle)
}

// reportUnexplained reports a group that contains a cycle, although the search reached its limit
// before it found one.
func (s *cycleSearch) reportUnexplained(group []int32, most Dependency) {
	a := UnexplainedCycle
	if most == RealTime {
		a += realTimeSuffix
	}
	for _, t := range group {
		s.reported[t] = true
	}
	s.c.found.add(s.c, a, group[:1], func(name names) string {
		return fmt.Sprintf(
			"%s and %d other transactions depend on each other in circles, which are too many to find the smallest one",
			name(group[0]), len(group)-1)
	})
}

// classify returns the anomaly that a cycle represents, based on the kinds of its edges.
func (c *checker) classify(circle []edge) Anomaly {
	var reads, antis int
	var adjacent, realTime bool
	for i, e := range circle {
		realTime = realTime || e.needs == RealTime
		switch e.kind {
		case WriteRead:
			reads++
		case ReadWrite:
			antis++
			adjacent = adjacent || circle[(i+1)%len(circle)].kind == ReadWrite
		}
	}
	a := WriteCycle
	switch {
	case !realTime && len(circle) == 2 && c.isLostUpdate(circle[0].from, circle[1].from):
		return LostUpdate
	case antis > 1 && adjacent:
		a = AntiCycle
	case antis > 1:
		a = NonadjacentAnti
	case antis == 1:
		a = SingleAnti
	case reads > 0:
		a = InformationCycle
	}
	if realTime {
		a += realTimeSuffix
	}
	return a
}

// isLostUpdate reports whether two transactions read the same version of a key, and both wrote it.
func (c *checker) isLostUpdate(a, b int32) bool {
	for _, read := range c.reads[a] {
		if slices.Contains(c.reads[b], read) && c.writesKey(a, read.key) && c.writesKey(b, read.key) {
			return true
		}
	}
	return false
}

func (c *checker) writesKey(t, k int32) bool {
	return slices.ContainsFunc(c.wrote[t], func(made state) bool { return made.key == k })
}

package transactions

import (
	"cmp"
	"slices"
	"sort"
)

// findOrder looks for a serial order of all transactions that explains what each of them read. It
// is called only if the graph has no cycle. Such an order proves that the history is strictly
// serializable.
//
// If the order of all versions is known, any order that respects the graph works, and no search is
// needed. Otherwise the search may make a wrong choice and have to backtrack, which it does only a
// limited number of times.
func (c *checker) findOrder(g *graph) {
	s := newSchedule(c, g)
	if !s.run() {
		c.reasons.add("no contradiction was found, but also no order that explains everything: " +
			"it is not known in which order some versions were made")
	}
}

// schedule builds the serial order by appending one transaction at a time. A transaction that has
// been appended is called placed.
type schedule struct {
	c *checker
	g *graph
	// called and ended list the transactions that are not placed yet, sorted by call time and by
	// end time.
	called, ended list
	missing       []int32   // transaction -> number of its dependencies on transactions that are not placed yet
	deadline      []int64   // transaction -> earliest end of itself and of the transactions that depend on it
	now           [][]int32 // key -> its versions so far; the last one is what a read would see now
	unread        [][]int32 // key -> version -> number of readers that are not placed yet
	unsure        [][]int32 // transaction -> keys that it found absent, where it is not known which deletion it saw
	anyUnsure     bool
	// deletes lists the transactions that have an unknown outcome and contain a delete, and that no
	// read proves to have taken effect. They may be placed, but do not have to be.
	deletes []int32
	used    []bool // transaction -> whether it is placed
	turns   []turn

	// learned holds the dependencies that untangle has added, oldest first. after indexes them by
	// their earlier transaction.
	learned []learnedEdge
	after   map[int32][]int32
	guesses []guess
	before  [][]int32 // transaction -> its predecessors in g and in learned; nil until it is needed
	begins  [][]int32 // key -> version -> see beginsOfRows; nil until it is needed
}

// turn is one position in the order: the transaction that was placed there, and the alternatives
// that have not been tried.
type turn struct {
	transaction int32
	others      []int32
}

// maxCorrections limits backtracking. The search corrects at most maxCorrections wrong choices,
// plus one for every ten transactions. Correct histories need far fewer.
const maxCorrections = 20_000

func newSchedule(c *checker, g *graph) *schedule {
	n := len(c.history)
	s := &schedule{
		c:       c,
		g:       g,
		missing: make([]int32, n),
		unsure:  make([][]int32, n),
		now:     make([][]int32, len(c.keys)),
		unread:  make([][]int32, len(c.keys)),
		after:   map[int32][]int32{},
	}
	for i := range g.edges {
		s.missing[g.edges[i].to]++
	}
	s.setDeadlines()
	for i, k := range c.keys {
		s.now[i] = []int32{0}
		s.unread[i] = make([]int32, len(k.versions))
		for v := range k.versions {
			s.unread[i][v] = int32(len(k.versions[v].readers))
		}
		s.anyUnsure = s.anyUnsure || len(k.unsure) > 0
		for _, t := range k.unsure {
			s.unsure[t] = append(s.unsure[t], k.number)
		}
	}
	s.used = make([]bool, n)
	for t := range c.history {
		if c.history[t].Outcome == Unknown && !c.seen[t] &&
			slices.ContainsFunc(c.history[t].Operations, func(o Operation) bool { return o.Kind == Delete }) {
			s.deletes = append(s.deletes, int32(t))
		}
	}
	slices.SortStableFunc(s.deletes, func(a, b int32) int { return cmp.Compare(c.history[a].Call, c.history[b].Call) })
	ended := slices.Clone(g.called)
	slices.SortStableFunc(ended, func(a, b int32) int { return cmp.Compare(c.ends[a], c.ends[b]) })
	s.called, s.ended = newList(n, g.called), newList(n, ended)
	return s
}

// setDeadlines computes when each transaction must have taken effect, at the latest.
func (s *schedule) setDeadlines() {
	missing := slices.Clone(s.missing)
	var order []int32
	for t, n := range missing {
		if n == 0 {
			order = append(order, int32(t))
		}
	}
	for i := 0; i < len(order); i++ {
		for _, e := range s.g.edgesOf(order[i]) {
			if missing[e.to]--; missing[e.to] == 0 {
				order = append(order, e.to)
			}
		}
	}
	s.deadline = slices.Clone(s.c.ends)
	for _, t := range slices.Backward(order) {
		for _, e := range s.g.edgesOf(t) {
			s.deadline[t] = min(s.deadline[t], s.deadline[e.to])
		}
	}
}

// run searches for an order, and reports whether it found one within the limit on backtracking.
func (s *schedule) run() bool {
	for back := 0; s.ended.first() >= 0; {
		next := s.candidates()
		for len(next) == 0 {
			if back++; back > maxCorrections+len(s.missing)/10 {
				return false
			}
			if s.untangle() {
				next = s.candidates()
				continue
			}
			if len(s.turns) == 0 {
				return false
			}
			next = s.takeBack()
		}
		s.place(next[0])
		s.turns = append(s.turns, turn{next[0], next[1:]})
	}
	return true
}

// candidates returns the transactions that can be placed next, the one with the earliest deadline
// first. If a read-only transaction can be placed, candidates returns only that one, because
// placing it at once is never wrong.
func (s *schedule) candidates() (all []int32) {
	limit := s.c.ends[s.ended.first()]
	for t := s.called.first(); t >= 0 && s.c.history[t].Call <= limit; t = s.called.after(t) {
		if s.missing[t] > 0 || !s.fits(t) {
			continue
		}
		if len(s.c.wrote[t]) == 0 {
			return []int32{t}
		}
		all = append(all, t)
	}
	slices.SortStableFunc(all, func(a, b int32) int { return cmp.Compare(s.deadline[a], s.deadline[b]) })
	if s.anyUnsure {
		return s.forAbsentReads(all, limit)
	}
	return all
}

// fits reports whether a transaction can be placed now. It must see exactly the versions that it
// actually read, and must not overwrite a version that another unplaced transaction still has to
// read.
func (s *schedule) fits(t int32) bool {
	for _, read := range s.c.reads[t] {
		if s.version(read.key) != read.version {
			return false
		}
	}
	for _, number := range s.unsure[t] {
		if !s.isAbsent(number) {
			return false
		}
	}
	for _, made := range s.c.wrote[t] {
		v := s.version(made.key)
		waiting := s.unread[made.key][v]
		if waiting > 0 && slices.Contains(s.c.reads[t], state{made.key, v}) {
			waiting--
		}
		if waiting > 0 {
			return false
		}
	}
	return true
}

// version is what a read of a key would see now.
func (s *schedule) version(k int32) int32 { return s.now[k][len(s.now[k])-1] }

func (s *schedule) place(t int32) {
	if s.c.applied(t) {
		s.called.remove(t)
		s.ended.remove(t)
	}
	s.used[t] = true
	for _, e := range s.g.edgesOf(t) {
		s.missing[e.to]--
	}
	for _, to := range s.after[t] {
		s.missing[to]--
	}
	for _, read := range s.c.reads[t] {
		s.unread[read.key][read.version]--
	}
	for _, made := range s.c.wrote[t] {
		s.now[made.key] = append(s.now[made.key], made.version)
	}
}

// takeBack removes the last transaction from the order, and returns the untried alternatives for
// its position.
func (s *schedule) takeBack() (others []int32) {
	last := s.turns[len(s.turns)-1]
	s.turns = s.turns[:len(s.turns)-1]
	t := last.transaction
	s.used[t] = false
	if s.c.applied(t) {
		s.ended.restore(t)
		s.called.restore(t)
	}
	for _, e := range s.g.edgesOf(t) {
		s.missing[e.to]++
	}
	for _, to := range s.after[t] {
		s.missing[to]++
	}
	for _, read := range s.c.reads[t] {
		s.unread[read.key][read.version]++
	}
	for _, made := range s.c.wrote[t] {
		s.now[made.key] = s.now[made.key][:len(s.now[made.key])-1]
	}
	return last.others
}

// maxDeletes limits how many deleting transactions with an unknown outcome are tried at one
// position of the order.
const maxDeletes = 32

// forAbsentReads adjusts the candidates in all to help transactions that found a key absent, where
// it is not known which deletion they saw.
//
// It adds transactions with an unknown outcome that delete a key, and puts them first. It moves a
// transaction to the end if that would write an absent key which an already called transaction
// still has to find absent.
func (s *schedule) forAbsentReads(all []int32, limit int64) []int32 {
	needed := map[int32]bool{}
	for t := s.called.first(); t >= 0 && s.c.history[t].Call <= limit; t = s.called.after(t) {
		for _, k := range s.unsure[t] {
			needed[k] = s.isAbsent(k)
		}
	}
	var first, last []int32
	called := sort.Search(len(s.deletes), func(i int) bool { return s.c.history[s.deletes[i]].Call > limit })
	for _, t := range s.deletes[max(0, called-maxDeletes):called] {
		if !s.used[t] && s.fits(t) {
			first = append(first, t)
		}
	}
	for _, t := range all {
		if slices.ContainsFunc(s.c.wrote[t], func(made state) bool { return needed[made.key] }) {
			last = append(last, t)
		} else {
			first = append(first, t)
		}
	}
	return append(first, last...)
}

// isAbsent reports whether a read of a key would find it absent now.
func (s *schedule) isAbsent(k int32) bool {
	v := s.version(k)
	return v == 0 || s.c.isDelete(s.c.keys[k], v)
}

// list is a doubly linked list of transactions. Removed elements can be restored, in reverse order
// of removal.
type list struct{ next, previous []int32 } // the last index is a sentinel that stands for both ends of the list

func newList(n int, order []int32) list {
	l := list{make([]int32, n+1), make([]int32, n+1)}
	last := int32(n)
	for _, t := range order {
		l.next[last], l.previous[t] = t, last
		last = t
	}
	l.next[last], l.previous[n] = int32(n), last
	return l
}

// after gives the transaction after t, -1 if there is none.
func (l list) after(t int32) int32 {
	if next := l.next[t]; int(next) < len(l.next)-1 {
		return next
	}
	return -1
}

func (l list) first() int32 { return l.after(int32(len(l.next) - 1)) }

func (l list) remove(t int32) {
	l.next[l.previous[t]], l.previous[l.next[t]] = l.next[t], l.previous[t]
}

func (l list) restore(t int32) {
	l.next[l.previous[t]], l.previous[l.next[t]] = t, t
}

package linearizability

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
)

// The replay checks a single given linearization of the writes: the order of their commits. The
// interval between two consecutive commits is called a gap; the key does not change during a gap.
// For each read, the replay looks for a gap in which the key had the state that the read returned.
//
// An order respects real time if an operation that returned before another one was called also
// comes before it. A read can therefore lie in gap g if
//
//	latestCall[g] <= read.Return      (the latest call of any write before g)
//	read.Call <= earliestReturn[g]    (the earliest return of any write after g)
//
// and if no read that returned before this read was called lies in a later gap. Both bounds grow
// with g, so binary search finds the first possible gap. Choosing the first gap is safe, because it
// leaves the most freedom to later reads.

// maxReasons limits the violations reported for one key.
const maxReasons = 12

// replay checks one key against the order of its commits. visibleAt is the time at which the first
// violation became visible: the return time of an operation, or UnknownTime.
func (m Model) replay(p *part) (verdict Verdict, reasons []string, visibleAt int64) {
	checked := checkCommits(m, p.commits)
	x := newMatcher(m, p.history, checked.executed)
	x.run()
	certain := slices.Concat(p.commitViolations, checked.violations, x.found.violations)
	uncertain := slices.Concat(x.uncertain, x.placeReads(false))
	if len(uncertain) > 0 && x.ambiguous && len(certain) == 0 {
		// A different assignment of writes to commits might fit, so count only the violations that
		// remain without the ambiguous writes.
		if uncertain = x.placeReads(true); len(uncertain) == 0 {
			return Undecided, []string{
				"several writes are the same, and the commits they were assigned to do not fit; another assignment may",
			}, UnknownTime
		}
	}
	reasons = append(certain, uncertain...)
	if len(reasons) == 0 {
		return Linearizable, nil, UnknownTime
	}
	if more := len(reasons) - maxReasons; more > 0 {
		reasons = append(reasons[:maxReasons:maxReasons], fmt.Sprintf("... and %d more", more))
	}
	return Violation, reasons, x.found.visibleAt
}

// placeReads checks the assignment of writes to commits against real time, finds a gap for each
// read, and returns the violations. If onlyCertain is set, it ignores the writes that were assigned
// to commits only by their times.
func (x *matcher) placeReads(onlyCertain bool) []string {
	r := &readPlacer{matcher: x, found: newViolationLog()}
	if onlyCertain {
		r.leftOut = map[int]bool{}
		for _, g := range x.groups {
			if len(g.byTime) == 0 {
				continue
			}
			x.unassignByTime(g)
			for _, w := range g.writes {
				r.leftOut[w] = !x.committed(w)
			}
		}
	}
	r.bounds = x.gapBounds()
	r.findSegments()
	r.checkWrites()
	r.placeAll()
	r.checkReceipts()
	x.found.visibleAt = min(x.found.visibleAt, r.found.visibleAt)
	return r.found.violations
}

// gapBounds holds the bounds that are explained at the top of this file. Gap g lies just before
// commit g, and the last gap follows all commits.
type gapBounds struct{ latestCall, earliestReturn []int64 }

func (x *matcher) gapBounds() gapBounds {
	n := len(x.commits)
	b := gapBounds{make([]int64, n+1), make([]int64, n+1)}
	b.latestCall[0], b.earliestReturn[n] = math.MinInt64, NoReturn
	for c := range n {
		b.latestCall[c+1] = b.latestCall[c]
		if w, ok := x.writeOf(c); ok {
			b.latestCall[c+1] = max(b.latestCall[c], x.history[w].Call)
		}
	}
	for c := n - 1; c >= 0; c-- {
		b.earliestReturn[c] = b.earliestReturn[c+1]
		if w, ok := x.writeOf(c); ok {
			b.earliestReturn[c] = min(b.earliestReturn[c], x.history[w].Return)
		}
	}
	return b
}

// segment is a run of gaps in which the key does not change.
type segment struct {
	state       state
	first, last int // gaps
}

type readPlacer struct {
	*matcher
	found    violationLog
	bounds   gapBounds
	leftOut  map[int]bool // writes whose commit is uncertain
	segments []segment
	byState  map[observable][]segment
}

// observable is the part of a state by which a read identifies it: the revision, or the value in
// the model Register.
type observable struct {
	present  bool
	revision uint64
	value    string
}

func (r *readPlacer) observable(s state) observable {
	switch {
	case !s.present:
		return observable{}
	case r.model == Register:
		return observable{present: true, value: s.value}
	}
	return observable{present: true, revision: s.least}
}

func (r *readPlacer) findSegments() {
	current := segment{state: state{exact: true}}
	r.byState = map[observable][]segment{}
	add := func() {
		r.segments = append(r.segments, current)
		s := r.observable(current.state)
		r.byState[s] = append(r.byState[s], current)
	}
	for c, commit := range r.commits {
		if commit.changed() {
			add()
			current = segment{state: commit.after, first: c + 1}
		}
		current.last = c + 1
	}
	add()
}

// checkWrites checks the order of the commits against real time.
func (r *readPlacer) checkWrites() {
	var latest *Operation // of the writes committed so far, the one that was called last
	for c := range r.commits {
		w, ok := r.writeOf(c)
		if !ok {
			continue
		}
		o := &r.history[w]
		if latest != nil && latest.Call > o.Return {
			r.found.add(
				"committed in the wrong order: %s returned before %s was called, and was committed after it, at %s",
				o, latest, r.commits[c].Commit)
		}
		if latest == nil || o.Call > latest.Call {
			latest = o
		}
	}
}

// placeAll puts each read, in order of call, into the first possible gap. A refused write without a
// commit also counts as a read, because its reply shows the state that caused the refusal.
func (r *readPlacer) placeAll() {
	type placed struct {
		end int64
		gap int
	}
	var pending []placed // placed reads that are still running, by return time; a sorted slice is enough for these few
	floor := 0           // the latest gap of any read that has already returned
	for i := range r.history {
		o := &r.history[i]
		if !o.Kind.reads() && (r.committed(i) || o.Outcome != NotApplied || r.leftOut[i]) {
			continue
		}
		returned := 0
		for ; returned < len(pending) && pending[returned].end < o.Call; returned++ {
			floor = max(floor, pending[returned].gap)
		}
		pending = pending[returned:]
		gap, ok := r.firstGap(o, floor)
		if !ok {
			continue
		}
		at, _ := slices.BinarySearchFunc(pending, o.Return, func(p placed, end int64) int {
			return cmp.Compare(p.end, end)
		})
		pending = slices.Insert(pending, at, placed{o.Return, gap})
	}
}

// firstGap returns the first gap, from floor on, in which a read can lie. If there is none, it
// records a violation.
func (r *readPlacer) firstGap(o *Operation, floor int) (gap int, ok bool) {
	fitting := r.segmentsOf(o)
	if len(fitting) == 0 {
		r.found.add("observed a state that the key never had: %s", o)
		return 0, false
	}
	first := sort.Search(len(r.bounds.earliestReturn), func(g int) bool { return r.bounds.earliestReturn[g] >= o.Call })
	last := sort.Search(len(r.bounds.latestCall), func(g int) bool { return r.bounds.latestCall[g] > o.Return }) - 1
	from := max(first, floor)
	k := sort.Search(len(fitting), func(k int) bool { return fitting[k].last >= from })
	if k < len(fitting) {
		if gap := max(fitting[k].first, from); gap <= last {
			return gap, true
		}
	}
	switch end := fitting[len(fitting)-1].last; {
	case end < first:
		r.found.add("stale: %s, although %s was acknowledged before it was called", o, r.nextChange(end))
	case end < floor:
		r.found.add(
			"not monotonic: %s, although a read that returned before it was called observed a later state, after %s",
			o, r.nextChange(end))
	default:
		r.found.add("observed a state that the key did not have at that time: %s", o)
	}
	return 0, false
}

// nextChange names the first commit after a gap that changed the key.
func (r *readPlacer) nextChange(gap int) string {
	for _, c := range r.commits[min(gap, len(r.commits)):] {
		if c.changed() {
			return c.String()
		}
	}
	return "nothing"
}

// segmentsOf returns, in order, the segments whose state matches the reply to o.
func (r *readPlacer) segmentsOf(o *Operation) []segment {
	if o.Output.Result == Absent {
		return r.byState[observable{}]
	}
	if o.Kind == Get {
		s := observable{present: true, revision: o.Output.Revision}
		if r.model == Register {
			s = observable{present: true, value: o.Output.Value}
		}
		if found := r.byState[s]; len(found) > 0 && found[0].state.value == o.Output.Value {
			return found
		}
		return nil
	}
	var fitting []segment // o is a refused write without a commit, which is rare enough for a linear scan
	for _, s := range r.segments {
		if ok, _ := r.model.step(s.state, o); ok {
			fitting = append(fitting, s)
		}
	}
	return fitting
}

// checkReceipts checks that each read returned the state at the log index in its receipt, which is
// the index that the replica had applied when it answered.
func (r *readPlacer) checkReceipts() {
	if len(r.commits) > 0 &&
		slices.ContainsFunc(r.commits, func(c executedCommit) bool { return c.Shard != r.commits[0].Shard }) {
		return // the key has moved: indexes of two logs can't be compared
	}
	for i := range r.history {
		o := &r.history[i]
		if o.Kind != Get || o.Receipt == nil || o.Receipt.Index == 0 {
			continue
		}
		gap, hasPlace := r.commitsBefore(o.Receipt)
		k := sort.Search(len(r.segments), func(k int) bool { return r.segments[k].last >= gap })
		if ok, _ := r.model.step(r.segments[k].state, o); !ok || !hasPlace {
			r.found.add("the receipt of %s says shard %d, index %d; there the key was %s",
				o, o.Receipt.Shard, o.Receipt.Index, r.segments[k].state)
		}
	}
}

// commitsBefore returns how many commits of the key are at or before the log position in the
// receipt. All commits must be from one shard. The receipt may name another shard if that shard
// owned the key in an earlier or later epoch; otherwise the second result is false.
func (r *readPlacer) commitsBefore(place *Receipt) (n int, hasPlace bool) {
	if len(r.commits) == 0 {
		return 0, true
	}
	first, last := r.commits[0], r.commits[len(r.commits)-1]
	switch {
	case place.Shard != first.Shard && place.Epoch > last.Epoch:
		return len(r.commits), true
	case place.Shard != first.Shard && place.Epoch < first.Epoch:
		return 0, true
	}
	return sort.Search(len(r.commits),
		func(c int) bool { return r.commits[c].Index > place.Index }), place.Shard == first.Shard
}

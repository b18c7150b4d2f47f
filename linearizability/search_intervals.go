package linearizability

import (
	"cmp"
	"math"
	"slices"
)

// narrowIntervals shortens the intervals in which operations can take effect, using the revisions
// in the replies. In every linearization, operations that returned a revision take effect in the
// order of these revisions, and the write of a revision comes before the operations that observed
// it. An operation therefore cannot take effect before any predecessor in this order was called, or
// after any successor has returned. An example:
//
//	             called, returned   after lowerBounds   after upperBounds
//	put a -> @1  1, 9               1, 9                1, 3
//	get -> a@1   2, 3               2, 3                2, 3
//	put b -> @2  0, 8               2, 8                2, 8
//
// The put of b was called first, but took effect after the read, which was called at 2. The put of
// a returned last, but took effect before the read returned at 3.
func (p *problem) narrowIntervals() {
	groups := p.byRevision()
	lowerBounds(groups)
	upperBounds(groups)
	order, lastWrite := int64(0), uint64(0)
	for _, group := range groups {
		for _, r := range group {
			order++
			r.op.order, r.op.after = order, lastWrite
		}
		if first := group[0]; !first.observer {
			lastWrite = first.revision
		}
	}
}

// lowerBounds raises the start of each interval to the latest call in the groups before its own.
func lowerBounds(groups [][]revised) {
	latestCall := int64(math.MinInt64)
	for _, group := range groups {
		next := latestCall
		for _, r := range group {
			next = max(next, r.op.earliest)
			r.op.earliest = max(r.op.earliest, latestCall)
		}
		latestCall = next
	}
}

// upperBounds lowers the end of each interval to the earliest return in the groups after its own.
func upperBounds(groups [][]revised) {
	earliestReturn := int64(NoReturn)
	for _, group := range slices.Backward(groups) {
		next := earliestReturn
		for _, r := range group {
			next = min(next, r.op.latest)
			r.op.latest = min(r.op.latest, earliestReturn)
		}
		earliestReturn = next
	}
}

// revised is an operation whose reply has a revision.
type revised struct {
	op       *preparedOp
	revision uint64
	observer bool // it read the revision; otherwise it is the write that created it
}

func (r revised) compare(other revised) int {
	if c := cmp.Compare(r.revision, other.revision); c != 0 || r.observer == other.observer {
		return c
	}
	if r.observer {
		return 1
	}
	return -1
}

// byRevision groups the operations whose reply has a revision, and returns the groups in the order
// in which they take effect. The order of the operations within a group is not known.
func (p *problem) byRevision() (groups [][]revised) {
	var all []revised
	for i := range p.ops {
		if r := (revised{op: &p.ops[i]}); r.read() {
			all = append(all, r)
		}
	}
	slices.SortStableFunc(all, revised.compare)
	for start := 0; start < len(all); {
		end := start + 1
		for end < len(all) && all[start].compare(all[end]) == 0 {
			end++
		}
		groups = append(groups, all[start:end])
		start = end
	}
	return groups
}

// read takes the revision from the reply. It reports whether the reply has one.
func (r *revised) read() bool {
	o := r.op
	r.revision = o.Output.Revision
	r.observer = o.Kind == Get || o.Output.Result == PreconditionFailed
	return r.revision != 0 && o.Outcome != Unknown && o.Output.Result != Absent
}

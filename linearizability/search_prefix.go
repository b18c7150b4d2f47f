package linearizability

import (
	"context"
	"slices"
	"time"
)

// shortestViolation returns the shortest prefix of a history, by time, that is a violation. The
// whole history must be a violation. Operations that are pending at the end of the prefix get an
// unknown outcome. Every prefix of a linearizable history is linearizable, so bisection can find
// the end. If ctx ends or memory runs out, the result is the shortest prefix found so far.
func (s searcher) shortestViolation(ctx context.Context, history []Operation) []Operation {
	var ends []int64
	for _, o := range history {
		if o.Outcome != Unknown {
			ends = append(ends, o.Return)
		}
	}
	slices.Sort(ends)
	last := len(ends) - 1 // the prefix up to ends[last] is a violation
	bisect := func(violates func([]Operation) bool) {
		for first := 0; first < last && ctx.Err() == nil; {
			middle := (first + last) / 2
			if violates(prefixOf(history, ends[middle])) {
				last = middle
			} else {
				first = middle + 1
			}
		}
	}
	// Contradictions that need no search are cheap to find, so use them first to narrow the range.
	if prepare(s.model, history, false).impossible {
		bisect(func(prefix []Operation) bool { return prepare(s.model, prefix, false).impossible })
	}
	deadline, limited := ctx.Deadline()
	bisect(func(prefix []Operation) bool {
		ctx := ctx
		if limited { // one hard prefix must not use up all of the remaining time
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/4)
			defer cancel()
		}
		verdict, _ := s.search(ctx, prefix)
		return verdict == Violation
	})
	return prefixOf(history, ends[last])
}

// prefixOf is the history as it was known at a time. Operations pending then are of unknown
// outcome.
func prefixOf(history []Operation, end int64) []Operation {
	var kept []Operation
	for _, o := range history {
		switch {
		case !o.inPrefix(end):
			continue
		case o.Return > end:
			o.Outcome, o.Output, o.Return = Unknown, Output{}, NoReturn
		}
		kept = append(kept, o)
	}
	return kept
}

// inPrefix reports whether the operation belongs to the prefix that ends at the given time. A read
// that is still pending then does not belong to it, because it carries no information yet.
func (o *Operation) inPrefix(end int64) bool {
	return o.Call <= end && (o.Kind != Get || o.Return <= end)
}

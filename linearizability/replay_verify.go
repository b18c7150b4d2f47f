package linearizability

import "fmt"

// verify reports what is wrong with the assignment of a group.
func (x *matcher) verify(g *writeGroup) {
	for _, c := range g.commits {
		commit := x.commits[c].Commit
		w, ok := x.writeOf(c)
		if !ok {
			x.report(!x.tooManyCommits(g), "committed more often than the history asked for it: %s", commit)
			continue
		}
		switch o := &x.history[w]; {
		case !x.fits(o, c):
			x.report(false, "the reply differs from the commit: %s, but %s", o, commit)
		case o.hasReceipt() && !x.toldEntry(o, c):
			x.report(false, "the receipt of %s names shard %d, index %d; it was executed at %s",
				o, o.Receipt.Shard, o.Receipt.Index, commit)
		}
	}
	for _, w := range g.writes {
		if o := &x.history[w]; !x.committed(w) && o.Output.Result == OK {
			x.report(x.enoughCommits(g, o), "acknowledged, but not committed: %s", o)
		}
	}
}

// report records a violation. uncertain says that a different assignment might avoid it.
func (x *matcher) report(uncertain bool, format string, args ...any) {
	if uncertain && x.ambiguous {
		x.found.noteTime(args)
		x.uncertain = append(x.uncertain, fmt.Sprintf(format, args...))
		return
	}
	x.found.add(format, args...)
}

// tooManyCommits reports whether every possible assignment leaves a commit of the group without a
// write, even if times are ignored. A write with a reply can match only a commit with the same
// output, and a write without a reply can match any commit.
func (x *matcher) tooManyCommits(g *writeGroup) bool {
	surplus := map[Output]int{}
	for _, c := range g.commits {
		surplus[x.comparable(x.commits[c].Output)]++
	}
	withoutReply := 0
	for _, w := range g.writes {
		if o := &x.history[w]; o.Outcome == Unknown {
			withoutReply++
		} else {
			surplus[x.comparable(o.Output)]--
		}
	}
	for _, n := range surplus {
		withoutReply -= max(0, n)
	}
	return withoutReply < 0
}

// enoughCommits reports whether, ignoring times, the group has a matching commit for each write
// that got the same reply as o.
func (x *matcher) enoughCommits(g *writeGroup, o *Operation) bool {
	commits, writes := 0, 0
	for _, c := range g.commits {
		if x.fits(o, c) {
			commits++
		}
	}
	for _, w := range g.writes {
		if other := &x.history[w]; other.Outcome != Unknown && x.comparable(other.Output) == x.comparable(o.Output) {
			writes++
		}
	}
	return commits >= writes
}

// comparable returns the output without its revision if a reply may omit the revision, so that
// replies and commits can be compared.
func (x *matcher) comparable(out Output) Output {
	if out.Result == OK || x.model == Register {
		out.Revision = 0
	}
	return out
}

// violationLog collects the violations of one key.
type violationLog struct {
	violations []string
	// visibleAt is when the first violation became visible, in nanoseconds. It is the return time
	// of the operation that shows the violation, or UnknownTime if there is no such operation.
	visibleAt int64
}

func newViolationLog() violationLog { return violationLog{visibleAt: UnknownTime} }

// add records a violation. The violation becomes visible when the last of the operations among args
// returns.
func (l *violationLog) add(format string, args ...any) {
	l.noteTime(args)
	l.violations = append(l.violations, fmt.Sprintf(format, args...))
}

func (l *violationLog) noteTime(args []any) {
	latest, known := int64(0), false
	for _, a := range args {
		if o, ok := a.(*Operation); ok && o.Outcome != Unknown && (!known || o.Return > latest) {
			latest, known = o.Return, true
		}
	}
	if known {
		l.visibleAt = min(l.visibleAt, latest)
	}
}

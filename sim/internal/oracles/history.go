package oracles

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// withoutClockStops removes the bounded reads that a node answered shortly after its monotonic
// clock had stood still. The node does not know of this time, so its data may be older than it
// believes.
func withoutClockStops(operations []lin.Operation, frozen []cluster.ClockStop) (list []lin.Operation) {
	for _, o := range operations {
		excused := o.Input.Consistency == string(wire.Bounded) &&
			slices.ContainsFunc(frozen, func(f cluster.ClockStop) bool {
				return f.Node == o.Node && f.From <= o.Return && f.To >= o.Call-2*int64(workload.MaxStale)
			})
		if !excused {
			list = append(list, o)
		}
	}
	return list
}

// CheckHistory checks the operations of the clients, for linearizability with two methods: the
// search of porcupine, and the order in the committed log.
func (ch *Checker) CheckHistory(ctx context.Context, all []lin.Commit) (report lin.Report, undecided bool) {
	opt := lin.Options{Timeout: time.Minute, Workers: 1, MaxMemory: 512 << 20}
	if ch.Schedule.Nodes > 1 { // a single replica sends no entries, so its log is not known
		opt.Commits = all
		if opt.Commits == nil {
			opt.Commits = []lin.Commit{}
		}
		_, broken := workload.CheckWeakReads(all, withoutClockStops(ch.History.Ops, ch.History.ClockStops))
		// Sort by time, because the journal keeps only the first failures of each oracle.
		slices.SortStableFunc(broken, func(a, b workload.Violation) int { return cmp.Compare(a.At, b.At) })
		for _, b := range broken {
			ch.Journal.FailSince(timeline.Time(b.At), b.Promise, b.Detail)
		}
	}
	for _, b := range checkAppliedIndex(ch.History.Ops, ch.Supervisor.Starts) {
		ch.Journal.FailSince(timeline.Time(b.At), "applied index", b.Detail)
	}
	for _, b := range checkReadIndex(withoutClockStops(ch.History.Ops, ch.History.ClockStops), ch.Tap.CommittedBefore) {
		ch.Journal.FailSince(timeline.Time(b.At), "read index", b.Detail)
	}
	report = lin.Check(ctx, ch.History.Ops, opt)
	ch.reachedByOutcomes(all)
	return report, ch.applyVerdict(report)
}

// applyVerdict turns the result of both methods into failures.
func (ch *Checker) applyVerdict(report lin.Report) (undecided bool) {
	switch report.Verdict {
	case lin.Linearizable:
	case lin.Undecided:
		undecided = report.Judged > 0 // otherwise nothing was checked, and the run is vacuous
	case lin.Disagreement:
		ch.Journal.Fail("methods agree", firstReasons(report))
	default:
		ch.Journal.Fail("linearizability", firstReasons(report))
	}
	for _, k := range report.Keys {
		if k.Search == lin.Violation {
			ch.Journal.Fail("porcupine", fmt.Sprintf("key %q: no order explains it", k.Key))
		}
		if k.Replay == lin.Violation {
			ch.Journal.Fail("replay", fmt.Sprintf("key %q: %s", k.Key, strings.Join(k.Reasons, "; ")))
		}
	}
	return undecided
}

func firstReasons(r lin.Report) string {
	for _, k := range r.Keys {
		if k.Verdict == r.Verdict {
			return fmt.Sprintf("key %q: %s", k.Key, strings.Join(k.Reasons, "; "))
		}
	}
	return string(r.Verdict)
}

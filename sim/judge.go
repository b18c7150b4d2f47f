package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// clockStop is a period in which a node's monotonic clock stood still.
type clockStop struct {
	node     string
	from, to int64
}

// withoutClockStops removes the bounded reads that a node answered shortly after its monotonic
// clock had stood still. The node does not know of this time, so its data may be older than it
// believes.
func withoutClockStops(operations []lin.Operation, frozen []clockStop) (list []lin.Operation) {
	for _, o := range operations {
		excused := o.Input.Consistency == string(wire.Bounded) && slices.ContainsFunc(frozen, func(f clockStop) bool {
			return f.node == o.Node && f.from <= o.Return && f.to >= o.Call-2*int64(workload.MaxStale)
		})
		if !excused {
			list = append(list, o)
		}
	}
	return list
}

// checkHistory checks the operations of the clients, for linearizability with two methods: the
// search of porcupine, and the order in the committed log.
func (w *Simulation) checkHistory(ctx context.Context, all []lin.Commit, r *Result) {
	opt := lin.Options{Timeout: time.Minute, Workers: 1, MaxMemory: 512 << 20}
	if w.Nodes > 1 { // a single replica sends no entries, so its log is not known
		opt.Commits = all
		if opt.Commits == nil {
			opt.Commits = []lin.Commit{}
		}
		_, broken := workload.CheckWeakReads(all, withoutClockStops(w.history.ops, w.clockStops))
		// only the first failures are kept
		slices.SortStableFunc(broken, func(a, b workload.Violation) int { return cmp.Compare(a.At, b.At) })
		for _, b := range broken {
			w.failSince(timeline.Time(b.At), b.Promise, b.Detail)
		}
	}
	for _, b := range checkAppliedIndex(w.history.ops, w.starts) {
		w.failSince(timeline.Time(b.At), "applied index", b.Detail)
	}
	for _, b := range checkReadIndex(withoutClockStops(w.history.ops, w.clockStops), w.monitor.tap.CommittedBefore) {
		w.failSince(timeline.Time(b.At), "read index", b.Detail)
	}
	report := lin.Check(ctx, w.history.ops, opt)
	w.applyVerdict(report, r)
	w.reachedByOutcomes(all)
	r.Report = &report
	r.Commits = all
}

// applyVerdict turns the result of both methods into failures.
func (w *Simulation) applyVerdict(report lin.Report, r *Result) {
	switch report.Verdict {
	case lin.Linearizable:
	case lin.Undecided:
		if report.Judged > 0 { // otherwise nothing was checked, and the run is vacuous
			r.Verdict = Undecided
		}
	case lin.Disagreement:
		w.fail("methods agree", firstReasons(report))
	default:
		w.fail("linearizability", firstReasons(report))
	}
	for _, k := range report.Keys {
		if k.Search == lin.Violation {
			w.fail("porcupine", fmt.Sprintf("key %q: no order explains it", k.Key))
		}
		if k.Replay == lin.Violation {
			w.fail("replay", fmt.Sprintf("key %q: %s", k.Key, strings.Join(k.Reasons, "; ")))
		}
	}
}

func firstReasons(r lin.Report) string {
	for _, k := range r.Keys {
		if k.Verdict == r.Verdict {
			return fmt.Sprintf("key %q: %s", k.Key, strings.Join(k.Reasons, "; "))
		}
	}
	return string(r.Verdict)
}

// tooMuchTime returns an error text if the replicated clock of a shard has counted more time, in
// ms, than has passed by the fastest possible clock.
func tooMuchTime(counted uint64, passed time.Duration) string {
	if counted <= maxCounted(passed) {
		return ""
	}
	return fmt.Sprintf("the machine has counted %d ms, and %s have passed", counted, passed)
}

// maxCounted is the time in ms that the fastest possible clock counts. Its speed can be wrong by
// its own drift and by that of a fault.
func maxCounted(passed time.Duration) uint64 {
	return uint64(time.Duration(float64(passed) * (1 + maxDrift) * (1 + maxDrift)).Milliseconds())
}

// coarseClock is the largest error in ms of a time that is measured with a coarse clock (16 with
// the fault clock-coarse), rounded up.
const coarseClock = 20

// inheritedTime is how much of the time before its election a leader may count, in ms.
const inheritedTime = 5000

// fastStopwatch finds the first entry in which the timer of the leader shows too much time. It
// returns when this entry was sent, and an error text. A leader counts at most inheritedTime from
// before its election.
func fastStopwatch(entries []tap.Entry) (at timeline.Time, reason string) {
	for i := range entries {
		e := &entries[i]
		if e.Type != 0 {
			continue
		}
		decoded, err := store.DecodeEntry(e.Data)
		if err != nil || decoded.Stopwatch.Term != e.Term { // the machine counts nothing
			continue
		}
		if passed := e.Sent.Sub(e.Election); decoded.Stopwatch.Elapsed > maxCounted(passed)+inheritedTime+coarseClock {
			return e.Sent, fmt.Sprintf("entry %d was sent %s after the election of its term %d, and the leader's stopwatch showed %d ms", e.Index, passed, e.Term, decoded.Stopwatch.Elapsed)
		}
	}
	return 0, ""
}

// isDamaged reports whether the disk has damage that the node must detect by itself.
func (n *Node) isDamaged() bool { return n.hasLostDisk() || n.swapped }

package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/schedule"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

func TestBoundedReadsAfterClockStopAreExcused(t *testing.T) {
	at := func(s float64) int64 { return int64(s * float64(time.Second)) }
	frozen := []clockStop{{"n1", at(10), at(20)}}
	for name, c := range map[string]struct {
		node        string
		consistency wire.Consistency
		call        float64
		left        int
	}{
		"sent while the clock stood":   {"n1", wire.Bounded, 19, 0},
		"soon after":                   {"n1", wire.Bounded, 21, 0},
		"long after":                   {"n1", wire.Bounded, 25, 1},
		"before":                       {"n1", wire.Bounded, 9, 1},
		"at another node":              {"n2", wire.Bounded, 19, 1},
		"of another kind":              {"n1", wire.Stale, 19, 1},
		"a linearizable one is judged": {"n1", "", 19, 1},
	} {
		o := lin.Operation{Kind: lin.Get, Node: c.node, Call: at(c.call), Return: at(c.call + 0.5)}
		o.Input.Consistency = string(c.consistency)
		if left := withoutClockStops([]lin.Operation{o}, frozen); len(left) != c.left {
			t.Errorf("%s: %d are judged, want %d", name, len(left), c.left)
		}
	}
}

// TestEachMethodReportsItsOwnOracle: each result of the checkers makes exactly the oracle of this
// name fail.
func TestEachMethodReportsItsOwnOracle(t *testing.T) {
	key := func(search, replay lin.Verdict) lin.KeyReport {
		return lin.KeyReport{Key: "k", Search: search, Replay: replay, Reasons: []string{"because"}}
	}
	for name, c := range map[string]struct {
		report  lin.Report
		oracles []string
		verdict Verdict
		without string
	}{
		"good":                     {lin.Report{Verdict: lin.Linearizable, Judged: 1, Keys: []lin.KeyReport{key(lin.Linearizable, lin.Linearizable)}}, nil, Good, ""},
		"both see it":              {lin.Report{Verdict: lin.Violation, Judged: 1, Keys: []lin.KeyReport{key(lin.Violation, lin.Violation)}}, []string{"linearizability", "porcupine", "replay"}, Good, ""},
		"the replay alone":         {lin.Report{Verdict: lin.Violation, Judged: 1, Keys: []lin.KeyReport{key(lin.Linearizable, lin.Violation)}}, []string{"linearizability", "replay"}, Good, ""},
		"the methods don't agree":  {lin.Report{Verdict: lin.Disagreement, Judged: 1, Keys: []lin.KeyReport{key(lin.Violation, lin.Linearizable)}}, []string{"methods agree", "porcupine"}, Good, ""},
		"one of both says nothing": {lin.Report{Verdict: lin.Violation, Judged: 1, Keys: []lin.KeyReport{key(lin.Violation, lin.Violation)}}, []string{"linearizability", "replay"}, Good, "porcupine"},
		"undecided":                {lin.Report{Verdict: lin.Undecided, Judged: 1, Keys: []lin.KeyReport{key(lin.Undecided, lin.Undecided)}}, nil, Undecided, ""},
		"nothing was to be judged": {lin.Report{Verdict: lin.Undecided}, nil, Good, ""},
	} {
		w := newSimulation(&schedule.Schedule{Version: schedule.Version, Seed: 1, Shards: 1, Nodes: 3}, Options{Without: []string{"exit", c.without}})
		r := &Result{Verdict: Good}
		w.applyVerdict(c.report, r)
		var fired []string
		for _, f := range w.failures {
			fired = append(fired, f.Oracle)
		}
		if !slices.Equal(fired, c.oracles) || r.Verdict != c.verdict {
			t.Errorf("%s: %v fired, want %v; verdict %s, want %s", name, fired, c.oracles, r.Verdict, c.verdict)
		}
	}
}

func TestCountedTimeHasABound(t *testing.T) {
	for counted, wrong := range map[uint64]bool{0: false, 60_000: false, 72_000: false, 73_000: true} {
		if reason := tooMuchTime(counted, time.Minute); (reason != "") != wrong {
			t.Errorf("%d ms in a minute: %q", counted, reason)
		}
	}
}

func TestStopwatchThatRunsTooFastIsReported(t *testing.T) {
	second := timeline.Time(time.Second)
	entry := func(term, stopwatchTerm, shown uint64, sent timeline.Time) tap.Entry {
		data := store.AppendEntry(nil, store.Entry{Stopwatch: store.Reading{Term: stopwatchTerm, Elapsed: shown}})
		return tap.Entry{Entry: commitlog.Entry{Term: term, Data: data}, Sent: sent, Election: min(sent, 5*second)}
	}
	first := tap.Entry{Entry: commitlog.Entry{Term: 2, Type: 1, Data: []byte("raft's own")}, Sent: 6 * second} // after a slow fsync
	for name, c := range map[string]struct {
		entry tap.Entry
		wrong bool
	}{
		"as much as has passed":       {entry(2, 2, 1000, 6*second), false},
		"by a fast clock":             {entry(2, 2, 6200, 6*second), false},
		"more than has passed":        {entry(2, 2, 6300, 6*second), true},
		"time before the election":    {entry(2, 2, 6000, 6*second), false},
		"another term's, not counted": {entry(2, 1, 9000, 6*second), false},
	} {
		at, reason := fastStopwatch([]tap.Entry{entry(1, 1, 0, second), first, c.entry})
		if (reason != "") != c.wrong || c.wrong && at != c.entry.Sent {
			t.Errorf("%s: %q at %v", name, reason, at)
		}
	}
}

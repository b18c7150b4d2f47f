package oracles

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/schedule"
	"github.com/kvorum/kvorum/store"
)

func TestBoundedReadsAfterClockStopAreExcused(t *testing.T) {
	at := func(s float64) int64 { return int64(s * float64(time.Second)) }
	frozen := []cluster.ClockStop{{Node: "n1", From: at(10), To: at(20)}}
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
		report    lin.Report
		oracles   []string
		undecided bool
		without   string
	}{
		"good": {
			lin.Report{
				Verdict: lin.Linearizable,
				Judged:  1,
				Keys:    []lin.KeyReport{key(lin.Linearizable, lin.Linearizable)},
			},
			nil,
			false,
			"",
		},
		"both see it": {
			lin.Report{Verdict: lin.Violation, Judged: 1, Keys: []lin.KeyReport{key(lin.Violation, lin.Violation)}},
			[]string{"linearizability", "porcupine", "replay"},
			false,
			"",
		},
		"the replay alone": {
			lin.Report{Verdict: lin.Violation, Judged: 1, Keys: []lin.KeyReport{key(lin.Linearizable, lin.Violation)}},
			[]string{"linearizability", "replay"},
			false,
			"",
		},
		"the methods don't agree": {
			lin.Report{
				Verdict: lin.Disagreement,
				Judged:  1,
				Keys:    []lin.KeyReport{key(lin.Violation, lin.Linearizable)},
			},
			[]string{"methods agree", "porcupine"},
			false,
			"",
		},
		"one of both says nothing": {
			lin.Report{Verdict: lin.Violation, Judged: 1, Keys: []lin.KeyReport{key(lin.Violation, lin.Violation)}},
			[]string{"linearizability", "replay"},
			false,
			"porcupine",
		},
		"undecided": {
			lin.Report{Verdict: lin.Undecided, Judged: 1, Keys: []lin.KeyReport{key(lin.Undecided, lin.Undecided)}},
			nil,
			true,
			"",
		},
		"nothing was to be judged": {lin.Report{Verdict: lin.Undecided}, nil, false, ""},
	} {
		w := NewChecker(faults.NewNemesis(cluster.New(&schedule.Schedule{
			Version: schedule.Version,
			Seed:    1,
			Shards:  1,
			Nodes:   3,
		}, cluster.Options{Without: []string{"exit", c.without}})))
		undecided := w.applyVerdict(c.report)
		var fired []string
		for _, f := range w.Journal.Failures {
			fired = append(fired, f.Oracle)
		}
		if !slices.Equal(fired, c.oracles) || undecided != c.undecided {
			t.Errorf("%s: %v fired, want %v; undecided %t, want %t", name, fired, c.oracles, undecided, c.undecided)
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
	// after a slow fsync
	first := tap.Entry{Entry: commitlog.Entry{Term: 2, Type: 1, Data: []byte("raft's own")}, Sent: 6 * second}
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
		if (reason != "") != c.wrong || (c.wrong && at != c.entry.Sent) {
			t.Errorf("%s: %q at %v", name, reason, at)
		}
	}
}

func TestRepliesAboutForeignSlotsAreReported(t *testing.T) {
	split := store.AppendEntry(nil, store.Entry{Commands: []store.Command{
		{Kind: store.CommandInit, Identity: &store.Identity{Cluster: "c", ShardCount: 2, SlotFunction: store.LastByte}},
		{Kind: store.CommandSplit, Split: &store.Split{NewShard: 2, Epoch: 2, Buckets: store.WholeSlots(2)}},
	}})
	parent, err1 := commitlog.New(0, nil, []commitlog.Entry{{Index: 10, Term: 1, Data: split}})
	other, err2 := commitlog.New(1, nil, nil)
	child, err3 := commitlog.New(2, parent.SplitSnapshots[2], nil)
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	logs := CommittedLogs{{Replay: parent}, {Replay: other}, {Replay: child}}
	for _, c := range []struct {
		kind  lin.Kind
		shard wire.Shard
		index uint64
		good  bool
	}{
		{lin.Get, 0, 9, true},
		{lin.Get, 0, 10, false},
		{lin.Put, 0, 10, true},
		{lin.Put, 0, 11, false},
		{lin.Get, 2, 1, true},
		{lin.Put, 1, 5, false},
	} {
		op := lin.Operation{
			Kind:    c.kind,
			Key:     "\x02",
			Output:  lin.Output{Result: lin.OK},
			Receipt: &lin.Receipt{Shard: uint32(c.shard), Index: c.index},
		}
		if logs.mayAnswer(&op) != c.good {
			t.Errorf("%+v", c)
		}
	}
}

// TestRecoveryStopsWithTheRun: Options.Until can stop the run during the recovery. The simulated
// time then stands still, so the recovery must not wait or start more clients. These runs have no
// programs to start.
func TestRecoveryStopsWithTheRun(t *testing.T) {
	w := NewChecker(faults.NewNemesis(cluster.New(&schedule.Schedule{
		Version: schedule.Version,
		Seed:    1,
		Shards:  1,
		Nodes:   3,
	}, cluster.Options{Until: "digest"})))
	w.Journal.Fail("digest", "in the recovery")
	w.liveness.check()
	if len(w.Clients.Started) > 0 || len(w.Journal.Failures) != 1 {
		t.Errorf("%d clients were started; failures: %v", len(w.Clients.Started), w.Journal.Failures)
	}
}

// TestNodeThatForwardsOwnReadsIsReported: a node that forwards all reads of its own shards does not
// work, although its clients get replies.
func TestNodeThatForwardsOwnReadsIsReported(t *testing.T) {
	w := NewChecker(faults.NewNemesis(cluster.New(&schedule.Schedule{
		Version: schedule.Version,
		Seed:    1,
		Shards:  2,
		Nodes:   6,
	}, cluster.Options{})))
	read := func(client int, key, node string) lin.Operation {
		return lin.Operation{Kind: lin.Get, Client: client, Key: key, Node: node, Output: lin.Output{Result: lin.OK}}
	}
	failed := read(1000, "b", "")
	failed.Output.Result = ""
	reads := []lin.Operation{
		failed, read(1000, "b", "n1"), read(1000, "a", "n3"), // n1 has no replica of the shard of key a
		read(1001, "b", "n3"), read(1001, "d", "n2"),
		read(1002, "b", "n1"), // answers the client of another node
	}
	asked := w.Topology.Voters(0)
	got := w.liveness.answeredElsewhere(asked[:2], reads, 1000, w.liveness.itselfIfVoter)
	if len(got) != 1 || got[0] != asked[1] {
		t.Errorf("%v left reads to others, want n2", got)
	}
}

package trial

import (
	"strings"
	"testing"
	"time"

	lin "github.com/kvorum/kvorum/linearizability"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
)

func TestVerdictOfEachResult(t *testing.T) {
	proved := InjectedFault{PlannedFault: nemesis.PlannedFault{Nemesis: "kill-one"}, Proof: "gone"}
	unproved := InjectedFault{PlannedFault: nemesis.PlannedFault{Nemesis: "kill-one"}, NotProved: "it runs"}
	broken := InjectedFault{
		PlannedFault: nemesis.PlannedFault{Nemesis: "kill-one"},
		Proof:        "gone",
		NotHealed:    "not ready",
	}
	for name, c := range map[string]struct {
		history     lin.Verdict
		writes      int
		faults      []InjectedFault
		findings    []string
		interrupted bool
		want        Verdict
		doubt       string
	}{
		"all well":          {lin.Linearizable, 50, []InjectedFault{proved}, nil, false, Linearizable, ""},
		"not linearizable":  {lin.Violation, 50, []InjectedFault{proved}, nil, false, Violation, ""},
		"... and unproved":  {lin.Violation, 0, []InjectedFault{unproved}, nil, true, Violation, "it runs"},
		"undecided":         {lin.Undecided, 50, []InjectedFault{proved}, nil, false, Undecided, ""},
		"methods disagree":  {lin.Disagreement, 50, []InjectedFault{proved}, nil, false, "error", ""},
		"not proved":        {lin.Linearizable, 50, []InjectedFault{unproved}, nil, false, Unproved, "it runs"},
		"never began":       {lin.Linearizable, 50, nil, nil, false, Unproved, "1 faults"},
		"did not come back": {lin.Linearizable, 50, []InjectedFault{broken}, nil, false, Violation, ""},
		"ended unasked": {
			lin.Linearizable, 50, []InjectedFault{proved}, []string{"n1 ended unasked"}, false, Violation, "",
		},
		"too few":              {lin.Linearizable, 49, []InjectedFault{proved}, nil, false, Vacuous, "only 49"},
		"interrupted":          {lin.Linearizable, 50, []InjectedFault{proved}, nil, true, Undecided, "interrupted"},
		"too few, interrupted": {lin.Linearizable, 1, []InjectedFault{proved}, nil, true, Undecided, "interrupted"},
	} {
		config := Config{
			Time:     10 * time.Second,
			Shards:   2,
			Schedule: nemesis.Schedule{Faults: make([]nemesis.PlannedFault, 1)},
		}
		r := newResult(config)
		r.Report.Verdict = c.history
		r.Writes = c.writes
		r.faults = c.faults
		r.Findings = c.findings
		r.Interrupted = c.interrupted
		r.reads, r.Set.Changes, r.written = 50, 50, map[wire.Shard]int{0: c.writes - 25, 1: 25}
		r.Applications = allSucceeded()
		r.judge(config)
		doubts := strings.Join(r.Doubts, "; ")
		if r.Verdict != c.want || !strings.Contains(doubts, c.doubt) || (c.doubt == "") != (doubts == "") {
			t.Errorf("%s: %s, doubts %q; want %s, %q", name, r.Verdict, doubts, c.want, c.doubt)
		}
	}
}

// TestTooFewOperationsProveNothing checks that a trial is vacuous if a shard has less than its
// share of writes, or if there are too few reads, or too few changes that watchers saw.
func TestTooFewOperationsProveNothing(t *testing.T) {
	config := Config{Time: 10 * time.Second, Shards: 2}
	for name, c := range map[string]struct {
		writes, inSecond, reads, changes int
		want                             string
	}{
		"enough":            {50, 25, 50, 50, ""},
		"few writes":        {49, 25, 50, 50, "only 49 writes were acknowledged, fewer than 50"},
		"one shard has few": {100, 24, 50, 50, "only 24 writes were acknowledged in shard 1, fewer than 25"},
		"few reads":         {50, 25, 49, 50, "only 49 linearizable reads"},
		"silent watchers":   {50, 25, 50, 0, "the watchers of the set saw only 0 changes"},
	} {
		r := newResult(config)
		r.Writes, r.reads, r.written = c.writes, c.reads, map[wire.Shard]int{0: 25, 1: c.inSecond}
		r.Set.Changes, r.Applications = c.changes, allSucceeded()
		got := strings.Join(r.tooLittle(config), "; ")
		if !strings.HasPrefix(got, c.want) || (c.want == "") != (got == "") {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func allSucceeded() workload.ApplicationsReport {
	r := workload.ApplicationsReport{Successes: map[workload.Success]int{}}
	for _, s := range workload.NeededSuccesses() {
		r.Successes[s] = 1
	}
	return r
}

// TestApplicationsMustHaveChecked: a trial is not good if a program never succeeded, or if the
// check of the transactions came to no verdict.
func TestApplicationsMustHaveChecked(t *testing.T) {
	for doubt, c := range map[string]struct {
		change func(*workload.ApplicationsReport)
		want   Verdict
	}{
		"transfer applied": {
			func(a *workload.ApplicationsReport) { delete(a.Successes, workload.Transferred) }, Vacuous,
		},
		"lock taken": {func(a *workload.ApplicationsReport) { delete(a.Successes, workload.Locked) }, Vacuous},
		"no order":   {func(a *workload.ApplicationsReport) { a.Undecided = "no order" }, Undecided},
	} {
		config := Config{Shards: 1}
		r := newResult(config)
		r.Report.Verdict, r.Applications = lin.Linearizable, allSucceeded()
		c.change(&r.Applications)
		r.judge(config)
		if r.Verdict != c.want || len(r.Doubts) != 1 || !strings.Contains(r.Doubts[0], doubt) {
			t.Errorf("%s: %s, doubts %q; want %s", doubt, r.Verdict, r.Doubts, c.want)
		}
	}
}

// TestLaggingReplicasAreFound checks that a replica is reported if it has executed less than
// another one of its shard.
func TestLaggingReplicasAreFound(t *testing.T) {
	all := []replicaState{{"a", 0, 7, ""}, {"b", 0, 7, ""}, {"c", 1, 9, ""}, {"d", 1, 9, ""}}
	if err := findLagging(all); err != nil {
		t.Error(err)
	}
	all[2].applied = 8
	err := findLagging(all)
	if err == nil || !strings.Contains(err.Error(), "c (shard 1) has executed up to entry 8, d (shard 1) up to 9") {
		t.Error(err)
	}
}

// TestBeyondRaftIsLabelled checks that the label depends on whether the fault was injected, not on
// whether it was planned.
func TestBeyondRaftIsLabelled(t *testing.T) {
	config := Config{Nemeses: []nemesis.Nemesis{{Name: "beyond-raft", Beyond: "it lied"}}}
	for _, faults := range [][]InjectedFault{nil, {{PlannedFault: nemesis.PlannedFault{Nemesis: "beyond-raft"}}}} {
		r := newResult(config)
		r.faults, r.Report.Verdict = faults, lin.Violation
		r.judge(config)
		if r.Verdict != Violation || (r.BeyondRaft["beyond-raft"] == "it lied") != (faults != nil) {
			t.Errorf("%d faults: %s, label %v", len(faults), r.Verdict, r.BeyondRaft)
		}
	}
}

func write(key, value string, outcome lin.Outcome, at int64) lin.Operation {
	o := lin.Operation{
		Kind:    lin.CAS,
		Key:     key,
		Input:   lin.Input{Value: value, Revision: 1},
		Outcome: outcome,
		Call:    at,
		Return:  at + 1,
	}
	if outcome == lin.Applied {
		o.Output = lin.Output{Result: lin.OK, Revision: uint64(at)}
	}
	return o
}

func read(key, value string, at int64) lin.Operation {
	o := lin.Operation{
		Kind:    lin.Get,
		Key:     key,
		Outcome: lin.Applied,
		Output:  lin.Output{Result: lin.OK, Value: value, Revision: 9},
		Call:    at,
		Return:  at + 1,
	}
	if value == "" {
		o.Output = lin.Output{Result: lin.Absent}
	}
	return o
}

func TestLostAndRepeatedAppendsAreFound(t *testing.T) {
	for name, c := range map[string]struct {
		operations []lin.Operation
		want       string // "": nothing is wrong
	}{
		"good": {
			[]lin.Operation{
				write("l", "a", lin.Applied, 1), write("l", "a b", lin.Unknown, 2), write("l", "a c", lin.Applied, 3),
				write("l", "a c d", lin.NotApplied, 4), read("l", "a c", 9),
			},
			"",
		},
		"doubt is there":  {[]lin.Operation{write("l", "a", lin.Unknown, 1), read("l", "a", 9)}, ""},
		"nobody appended": {[]lin.Operation{read("l", "", 9)}, ""},
		"lost": {
			[]lin.Operation{write("l", "a", lin.Applied, 1), write("l", "a b", lin.Applied, 2), read("l", "a", 9)},
			"b is lost",
		},
		"all lost": {
			[]lin.Operation{write("l", "a", lin.Applied, 1), read("l", "a", 5), read("l", "", 9)}, "a is lost",
		},
		"twice":      {[]lin.Operation{write("l", "a", lin.Applied, 1), read("l", "a a", 9)}, "holds a twice"},
		"refused":    {[]lin.Operation{write("l", "a", lin.NotApplied, 1), read("l", "a", 9)}, "refused append of a"},
		"reordered":  {[]lin.Operation{write("l", "a b", lin.Applied, 1), read("l", "b a", 9)}, "no beginning"},
		"never read": {[]lin.Operation{write("l", "a", lin.Applied, 1)}, "never read"},
	} {
		got := strings.Join(judgeLists(c.operations, []string{"l"}), "; ")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestLongestWithoutService(t *testing.T) {
	at := func(shard wire.Shard, seconds float64, kind lin.Kind) lin.Operation {
		return lin.Operation{
			Kind:    kind,
			Outcome: lin.Applied,
			Return:  int64(seconds * 1e9),
			Receipt: &lin.Receipt{Shard: uint32(shard)},
		}
	}
	s := services([]lin.Operation{
		at(0, 1, lin.Put), at(0, 2, lin.Put), at(0, 5, lin.Put), at(0, 9, lin.Put), at(1, 1, lin.CAS),
		at(1, 3, lin.Put), at(1, 6, lin.Delete), at(1, 9.5, lin.Put),
		at(0, 6, lin.Get), // reads do not count as writes
	}, Config{Shards: 2, Through: ThroughNodes}, &clients{}, 10e9)[ThroughNodes]
	if got, want := s.longest(0, 10e9), (Gap{4, 0, 5}); got != want {
		t.Errorf("of all: %v, want %v", got, want)
	}
	if got, want := s.longest(3e9, 4e9), (Gap{3, 1, 3}); got != want {
		t.Errorf("around 3 s: %v, want %v", got, want)
	}
	if got, want := s.longest(0, 10e9, 1), (Gap{3.5, 1, 6}); got != want {
		t.Errorf("of shard 1: %v, want %v", got, want)
	}
	if got := newService(3, 0, 7e9).longest(0, 7e9); got.Seconds != 7 {
		t.Errorf("without any write: %v", got)
	}
}

func TestLeadersAreReadFromReceipts(t *testing.T) {
	done := func(node string, term uint64, at int64, kind lin.Kind) lin.Operation {
		return lin.Operation{
			Kind:    kind,
			Outcome: lin.Applied,
			Node:    node,
			Return:  at,
			Receipt: &lin.Receipt{Shard: 1, Term: term},
		}
	}
	got := leaders([]lin.Operation{
		done("n1", 2, 10, lin.Put), done("n1", 2, 5, lin.Put), done("n3", 2, 1, lin.Get), done("n2", 3, 20, lin.CAS),
	})
	if len(got) != 2 || got[0].Text != "n1 in term 2" || got[0].Start != 5 || got[1].Text != "n2 in term 3" ||
		got[1].Node != "shard 1" {
		t.Errorf("%+v", got)
	}
}

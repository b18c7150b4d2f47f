package trial

import (
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
	lin "github.com/kvorum/kvorum/linearizability"
)

// put returns a write of a client that a shard acknowledged after the given time.
func put(client int, shard wire.Shard, seconds float64) lin.Operation {
	return lin.Operation{
		Client:  client,
		Kind:    lin.Put,
		Outcome: lin.Applied,
		Return:  int64(seconds * 1e9),
		Receipt: &lin.Receipt{Shard: uint32(shard)},
	}
}

func injected(name string, role nemesis.Role, shard int, from, to float64) InjectedFault {
	return InjectedFault{
		PlannedFault: nemesis.PlannedFault{Nemesis: name, Shard: shard},
		Role:         role,
		Began:        from,
		Ended:        to,
		from:         int64(from * 1e9),
		to:           int64(to * 1e9),
	}
}

// measured returns the result of a trial of 20 s with two shards. The clients used HAProxy, and
// client 7 was a probe of the nodes.
func measured(operations []lin.Operation, faults ...InjectedFault) *Result {
	config := Config{Shards: 2, Through: ThroughHAProxy}
	r := newResult(config)
	r.to, r.faults = 20e9, faults
	r.measure(config, lin.History{Operations: operations}, &clients{probes: map[int]string{7: ThroughNodes}})
	return r
}

// TestTimesWithoutService checks that each fault counts with the outage of its own shard,
// separately for each way to the cluster. Outages that another fault may have caused do not count.
func TestTimesWithoutService(t *testing.T) {
	r := measured([]lin.Operation{
		put(1, 0, 1), put(1, 0, 2), put(1, 0, 10), put(1, 0, 14), put(1, 0, 15), put(1, 0, 16), put(1, 0, 20),
		put(1, 1, 0.5), put(1, 1, 3.5), put(1, 1, 20),
		put(7, 0, 5), put(7, 0, 11.5), put(7, 1, 2), put(7, 1, 2.5),
	},
		injected("a", nemesis.Leader, 0, 1, 3), injected("a", nemesis.Leader, 0, 10.5, 12),
		injected("a", nemesis.Leader, 0, 15.2, 15.8),
		injected("a", nemesis.Follower, 0, 15.85, 15.9), injected("b", nemesis.Leader, 1, 15.3, 15.4),
		injected("c", nemesis.Either, -1, 16.5, 17), injected("c", nemesis.Either, -1, 2, 2.2),
	)
	spread := func(n, nWorst, h, hWorst float64) map[string]Spread {
		return map[string]Spread{ThroughNodes: {n, nWorst}, ThroughHAProxy: {h, hWorst}}
	}
	want := []Outages{
		// These outages are ignored because another fault may have caused them. First fault:
		// through HAProxy, as c was injected meanwhile. Second: directly, as that way had not
		// recovered when the third fault began. Third: both ways, as neither had recovered when the
		// follower had its fault. All of b, as a node with a replica of its shard, too, had a fault
		// meanwhile.
		{"a", nemesis.Leader, 2, spread(4, 4, 3.5, 3.5)},
		{"a", nemesis.Follower, 1, spread(4.15, 4.15, 0.15, 0.15)},
		// a was active during the other one.
		{"c", nemesis.Either, 1, spread(3.5, 3.5, 3.5, 3.5)},
	}
	if !reflect.DeepEqual(r.Outages, want) {
		t.Errorf("%+v\nwant %+v", r.Outages, want)
	}
	if r.Longest != (Gap{16.5, 1, 3.5}) || r.Writes != 10 {
		t.Errorf("longest %+v, %d writes: probes are not counted", r.Longest, r.Writes)
	}
}

// TestFaultsWithoutProofAreNotMeasured checks that faults without proof are not in the table of
// outages.
func TestFaultsWithoutProofAreNotMeasured(t *testing.T) {
	idle := injected("a", nemesis.Leader, 0, 1, 3)
	idle.NotProved = "it runs"
	r := measured(nil, idle)
	if len(r.Outages) != 0 || !strings.Contains(r.details(), "a: ; it runs") ||
		strings.Contains(r.details(), "without service") {
		t.Errorf("%+v", r.Outages)
	}
}

// TestResultFileIsReadBack checks that Load reads what a trial writes.
func TestResultFileIsReadBack(t *testing.T) {
	r := measured([]lin.Operation{put(1, 0, 1), put(7, 0, 5)}, injected("a", nemesis.Leader, 0, 1, 3),
		injected("c", nemesis.Either, -1, 16.5, 17))
	directory := t.TempDir()
	if _, err := Load(directory); err == nil {
		t.Error("a directory without a result was read")
	}
	r.Report.Verdict = lin.Linearizable
	r.judge(Config{})
	if err := testrun.WriteFile(filepath.Join(directory, ResultFile), r.write); err != nil {
		t.Fatal(err)
	}
	f, err := Load(directory)
	if err != nil || f.Verdict != r.Verdict || !reflect.DeepEqual(TimesWithoutService(f.Faults), r.Outages) {
		t.Errorf("%v: %+v", err, f)
	}
}

// TestReportSaysWhatTheRunIs checks that the report names the verdict on the trial if the verdict
// on the history alone would be misleading, and that it contains the table of outages.
func TestReportSaysWhatTheRunIs(t *testing.T) {
	r := measured([]lin.Operation{put(1, 0, 1), put(7, 0, 5)}, injected("a", nemesis.Leader, 0, 1, 3))
	r.Report.Verdict, r.Verdict = lin.Linearizable, Linearizable
	if r.headline() != "" {
		t.Errorf("a good run: %q", r.headline())
	}
	if text := r.details(); !strings.Contains(text, "| a                    | leader   |       1 |    4.00 s |") {
		t.Errorf("table:\n%s", text)
	}
	r.Verdict, r.Doubts = Vacuous, []string{"only 2 writes"}
	if r.headline() != "vacuous: only 2 writes" {
		t.Errorf("a vacuous run: %q", r.headline())
	}
	r.Verdict, r.Report.Verdict, r.Findings = Violation, lin.Violation, []string{"n1 ended unasked"}
	if r.headline() != "violation: n1 ended unasked; only 2 writes" {
		t.Errorf("a run with a finding: %q", r.headline())
	}
}

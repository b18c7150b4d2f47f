package cluster

import (
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// TestRepeatWithoutPauseLetsTimePass: a fault that repeats without a pause, as an edited schedule
// can say, must not stop the simulated time.
func TestRepeatWithoutPauseLetsTimePass(t *testing.T) {
	w := New(&schedule.Schedule{Version: schedule.Version, Seed: 1, Shards: 1, Nodes: 3}, Options{})
	times := 0
	stop := w.Timeline.Repeat(func() time.Duration { return 0 }, func() { times++ })
	w.Advance(w.Timeline.Now().Add(time.Second), nil)
	stop()
	if times < 500 || times > 2000 {
		t.Errorf("%d times in a second", times)
	}
}

// TestHostCallsAfterAnotherEvent: system calls are also watched if they are the second event that a
// fault waits for.
func TestHostCallsAfterAnotherEvent(t *testing.T) {
	s := &schedule.Schedule{Version: schedule.Version, Seed: 1, Shards: 1, Nodes: 3, Faults: []schedule.Fault{
		{ID: "kill", On: &schedule.Event{Kind: "log", Node: "n2", Then: &schedule.Event{Kind: "fd_write"}}},
	}}
	w := New(s, Options{})
	for _, n := range w.Topology.Nodes {
		if got := w.Events.watchesCalls(n); got != (n.Name == "n2") {
			t.Errorf("%s: %t", n.Name, got)
		}
	}
}

func TestDeadlinesAreJudgedByTheClocksOfNodes(t *testing.T) {
	start := time.Unix(0, vm.NewClock().Wall(0))
	at := func(second int) time.Time { return start.Add(time.Duration(second) * time.Second) }
	period := func(second int, ahead time.Duration, rate float64) clockPeriod {
		return clockPeriod{vm.TimeOf(at(second)), ahead, rate}
	}
	nodes := &Topology{Nodes: []*Node{
		{clockPeriods: []clockPeriod{period(0, 0, 1)}},
		{clockPeriods: []clockPeriod{period(0, time.Hour, 1), period(10, 0, 0), period(20, 0, 0.5)}},
	}}
	for name, c := range map[string]struct {
		written, deadline, read int
		present, wrong          bool
	}{
		"early by a clock that was ahead":     {9, 15, 12, false, false},
		"early after the clock was corrected": {11, 15, 12, false, true},
		"late while a node is frozen":         {11, 15, 16, true, true},
		"late by a slow clock":                {21, 26, 30, true, false},
		"later than by the slow clock":        {21, 24, 30, true, true},
	} {
		read := workload.DeadlineRead{
			Written:  at(c.written),
			Deadline: at(c.deadline),
			Call:     at(c.read),
			Return:   at(c.read),
			Present:  c.present,
		}
		if err := read.Check(nodes.WallClockErrors); (err != nil) != c.wrong {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestClocksDriftWithinTheBound: clocks run too fast or too slow from the start and after a fault,
// but never by more than MaxDrift.
func TestClocksDriftWithinTheBound(t *testing.T) {
	w := New(&schedule.Schedule{Seed: 1, Shards: 1, Nodes: 5, Drift: MaxDrift}, Options{})
	rates := map[float64]bool{}
	for _, n := range w.Topology.Nodes {
		own := n.Clock.Rate()
		rates[own] = true
		if own < 1-MaxDrift || own > 1+MaxDrift {
			t.Errorf("%s: rate %v", n.Name, own)
		}
		end := w.Rules.AddClock(&ClockRule{Node: n, Rate: 1.09})
		if r := n.Clock.Rate(); r <= own || r > 1+MaxDrift {
			t.Errorf("%s: rate %v under a fault, %v without", n.Name, r, own)
		}
		if end(); n.Clock.Rate() != own {
			t.Errorf("%s: rate %v after a fault, %v before", n.Name, n.Clock.Rate(), own)
		}
	}
	if len(rates) != 5 {
		t.Errorf("rates %v, want five", rates)
	}
}

// TestPanicInHandlerIsAFailure: the simulator and jepsen-lite look for exactly the text that a node
// logs.
func TestPanicInHandlerIsAFailure(t *testing.T) {
	for _, file := range []string{
		"../../../internal/node/serverlog.go",
		"../../../jepsen-lite/internal/cluster/alarms.go",
	} {
		// importing the constants would add their dependencies to the module of sim/wasmtime
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(source), strconv.Quote(handlerPanicked)) {
			t.Errorf("%s does not say %q, for which the oracle waits", file, handlerPanicked)
		}
	}
}

// TestFrequentOracleDoesNotHideOthers: if one oracle fails again and again, the failures of others
// are still kept.
func TestFrequentOracleDoesNotHideOthers(t *testing.T) {
	w := New(&schedule.Schedule{Shards: 1, Nodes: 3}, Options{})
	for range 500 {
		w.Journal.Fail("stale reads", "one of many")
	}
	w.Journal.Fail("linearizability", "the one that counts")
	if n := len(w.Journal.Failures); n != maxFailures+1 || w.Journal.Failures[n-1].Oracle != "linearizability" {
		t.Errorf("%d failures, the last of %s", n, w.Journal.Failures[n-1].Oracle)
	}
}

func TestShardOfAFile(t *testing.T) {
	for path, want := range map[string]int{
		"data/shard-0/raft.db":    0,
		"data/shard-12/snapshots": 12,
		"data/node.json":          NoShard,
		"data":                    NoShard,
	} {
		if got := ShardOfPath(path); got != want {
			t.Errorf("%s: shard %d, want %d", path, got, want)
		}
	}
}

// Seed 11582 asked a node to stop while it was starting with a flipped bit.
func TestOnlyADamagedDiskMayBeRefused(t *testing.T) {
	for name, test := range map[string]struct {
		node *Node
		code int
		want bool
	}{
		"damaged":    {&Node{Damage: "flipped", LastOutput: "corrupt"}, 1, true},
		"foreign":    {&Node{Swapped: true, LastOutput: "foreign"}, 1, true},
		"healthy":    {&Node{LastOutput: "corrupt"}, 1, false},
		"wiped":      {&Node{Damage: DamageWiped, LastOutput: "corrupt"}, 1, false},
		"no message": {&Node{Damage: "flipped"}, 1, false},
		"other code": {&Node{Damage: "flipped", LastOutput: "corrupt"}, 2, false},
	} {
		if got := test.node.refusesDisk(test.code); got != test.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

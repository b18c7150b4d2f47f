//go:build integration

package trial

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
)

// hangingSystem is a real cluster with one step that never returns and ignores its context.
type hangingSystem struct {
	system
	step string
	hang func()
}

func (h hangingSystem) at(step string) {
	if step == h.step {
		h.hang()
	}
}

func (h hangingSystem) start(ctx context.Context) error {
	defer h.at("start")
	return h.system.start(ctx)
}

func (h hangingSystem) repair(ctx context.Context) error {
	h.at("repair")
	return h.system.repair(ctx)
}

func (h hangingSystem) replicaStates(ctx context.Context) ([]replicaState, error) {
	h.at("states")
	return h.system.replicaStates(ctx)
}

func (h hangingSystem) close(ctx context.Context) error {
	defer h.at("close")
	return h.system.close(ctx)
}

func (h hangingSystem) order(states []replicaState) order {
	h.at("order")
	return h.system.order(states)
}

// TestTrialEndsWhereverItHangs interrupts each trial when it has reached the step that hangs. A
// deadline ends the same contexts: see TestPhasesEndInTime.
func TestTrialEndsWhereverItHangs(t *testing.T) {
	program, err := cluster.Build(t.Context(), t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	var trials sync.WaitGroup // not t.Parallel, which runs only one test for each CPU
	for _, step := range []string{"start", "fault", "repair", "states", "close", "order"} {
		trials.Go(func() { t.Run(step, func(t *testing.T) { interruptAt(t, program, step) }) })
	}
	trials.Wait()
}

func interruptAt(t *testing.T, program, step string) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	h := hangingSystem{step: step, hang: func() {
		interrupt()
		select {}
	}}
	c := Config{
		Target:   Processes,
		Through:  ThroughNodes,
		Program:  program,
		Flags:    cluster.FastRaft(),
		Out:      t.TempDir(),
		Shards:   1,
		Nodes:    1,
		Clients:  1,
		Rate:     100,
		Nemeses:  []nemesis.Nemesis{harmless("fault", nemesis.Whole, "x", nil, func() { h.at("fault") })},
		Schedule: nemesis.Schedule{Faults: []nemesis.PlannedFault{planned("fault", -1, 100*time.Millisecond)}},
	}
	c.fillDefaults()
	c.limits.cleanup.grace, c.limits.check.grace, c.limits.report.grace = 0, 0, time.Minute
	p, err := newProcesses(ctx, c)
	if err != nil {
		t.Fatal(err)
	}
	h.system = p
	r, err := runOn(ctx, c, h)
	if p.Nodes[0].Running() {
		t.Error("the node still runs")
	}
	if step == "start" {
		if !errors.Is(err, errInterrupted) {
			t.Errorf("got %v", err)
		}
		return
	}
	if err != nil {
		t.Fatal(err)
	}
	if saved, err := Load(c.Out); err != nil || saved.Verdict != Undecided || len(r.unfinished) == 0 {
		t.Errorf("%v: %s, findings %q, doubts %q", err, r.Verdict, r.Findings, r.Doubts)
	}
}

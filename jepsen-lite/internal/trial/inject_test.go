package trial

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
)

// harmless returns a nemesis that breaks nothing and reports the given results.
func harmless(name string, scope nemesis.Scope, proof string, healing error, during func()) nemesis.Nemesis {
	return nemesis.Nemesis{
		Name:  name,
		Scope: scope,
		Inject: func(context.Context, *nemesis.Target, nemesis.Injection) (*nemesis.Fault, error) {
			during()
			return &nemesis.Fault{
				Victims: []string{"n1"},
				Proof:   proof,
				Heal:    func(context.Context) (string, error) { return "", healing },
			}, nil
		},
	}
}

func runWithFakes(
	t *testing.T, ctx context.Context, all []nemesis.Nemesis, plan ...nemesis.PlannedFault,
) []InjectedFault {
	t.Helper()
	c := Config{Nemeses: all, Schedule: nemesis.Schedule{Faults: plan}}
	return runSchedule(ctx, c)
}

func runSchedule(ctx context.Context, c Config) []InjectedFault {
	c.fillDefaults()
	noLeader := &nemesis.Target{
		Leader: func(context.Context, int) (nemesis.Node, error) { return nil, errors.New("no leader") },
	}
	return newInjector(c, noLeader, NewRecorder()).run(ctx)
}

func planned(name string, shard int, d time.Duration) nemesis.PlannedFault {
	return nemesis.PlannedFault{Nemesis: name, Shard: shard, For: testrun.Duration(d)}
}

// TestFaultsWithoutProofAreNotProved checks that the result distinguishes faults without proof,
// faults that failed, and faults that did not heal.
func TestFaultsWithoutProofAreNotProved(t *testing.T) {
	nothing := func() {}
	all := []nemesis.Nemesis{
		harmless("good", nemesis.AtNodes, "it is gone", nil, nothing),
		harmless("idle", nemesis.AtNodes, "", nil, nothing),
		harmless("late", nemesis.AtNodes, "it stopped", nemesis.ErrNoProof, nothing),
		harmless("lasting", nemesis.AtNodes, "it is gone", errors.New("does not come back"), nothing),
		{
			Name:  "failing",
			Scope: nemesis.AtNodes,
			Inject: func(context.Context, *nemesis.Target, nemesis.Injection) (*nemesis.Fault, error) {
				return nil, errors.New("no leader")
			},
		},
		{
			Name:  "leaderless",
			Scope: nemesis.AtNodes,
			Inject: func(context.Context, *nemesis.Target, nemesis.Injection) (*nemesis.Fault, error) {
				return nil, leaderError(errors.New("timed out"))
			},
		},
		{
			Name:  "ends badly",
			Scope: nemesis.AtNodes,
			Inject: func(context.Context, *nemesis.Target, nemesis.Injection) (*nemesis.Fault, error) {
				return &nemesis.Fault{
					Heal: func(context.Context) (string, error) { return "", nil },
				}, fmt.Errorf("%w: ended with code 2", nemesis.ErrBroken)
			},
		},
	}
	var plan []nemesis.PlannedFault
	for _, n := range all {
		plan = append(plan, planned(n.Name, 0, 0))
	}
	got := map[string]InjectedFault{}
	for _, s := range runWithFakes(t, t.Context(), all, plan...) {
		got[s.Nemesis] = s
	}
	for name, want := range map[string][2]string{ // not proved, not healed
		"good":       {"", ""},
		"idle":       {"no proof", ""},
		"late":       {"no proof", ""},
		"lasting":    {"", "does not come back"},
		"failing":    {"no leader", ""},
		"leaderless": {"timed out", "timed out"},
		"ends badly": {"no proof", "ended with code 2"},
	} {
		s, there := got[name]
		if !there || (s.NotProved == "") != (want[0] == "") || !strings.Contains(s.NotProved, want[0]) ||
			(s.NotHealed == "") != (want[1] == "") || !strings.Contains(s.NotHealed, want[1]) {
			t.Errorf("%s: %+v", name, s)
		}
	}
}

// TestFaultsAtNodesDoNotOverlap also checks that a fault of HAProxy may overlap with one at nodes.
func TestFaultsAtNodesDoNotOverlap(t *testing.T) {
	var once sync.WaitGroup
	once.Add(2)
	var busy, most atomic.Int32
	// These block until both faults are active at the same time.
	meet := func() {
		once.Done()
		once.Wait()
	}
	nodes, front := harmless("nodes", nemesis.AtNodes, "x", nil, meet), harmless("front", nemesis.Front, "x", nil, meet)
	turns := nemesis.Nemesis{
		Name:  "turns",
		Scope: nemesis.AtNodes,
		Inject: func(context.Context, *nemesis.Target, nemesis.Injection) (*nemesis.Fault, error) {
			most.Store(max(most.Load(), busy.Add(1)))
			return &nemesis.Fault{Proof: "x", Heal: func(context.Context) (string, error) {
				busy.Add(-1)
				return "", nil
			}}, nil
		},
	}
	const d = 20 * time.Millisecond
	all := runWithFakes(t, t.Context(), []nemesis.Nemesis{nodes, front, turns}, planned("turns", 0, d),
		planned("turns", 1, d), planned("turns", 2, d), planned("nodes", 0, d), planned("front", -1, d))
	if len(all) != 5 {
		t.Errorf("%d faults", len(all))
	}
	if most.Load() != 1 {
		t.Errorf("%d faults at nodes at once", most.Load())
	}
}

func TestInterruptIsNoFailureToHeal(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	n := harmless("long", nemesis.Whole, "x", context.Canceled, cancel)
	all := runWithFakes(t, ctx, []nemesis.Nemesis{n}, planned("long", 0, time.Hour), planned("long", 0, time.Hour))
	if len(all) != 1 || all[0].NotHealed != "" {
		t.Errorf("%+v", all)
	}
}

func TestLateFaultsAreLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := harmless("long", nemesis.Whole, "x", nil, func() {})
		all := runWithFakes(t, t.Context(), []nemesis.Nemesis{n}, planned("long", 0, time.Minute),
			planned("long", 1, 0))
		if len(all) != 1 {
			t.Errorf("%+v", all)
		}
	})
}

// TestSingleFaultsWaitForEachOther checks that single faults do not overlap even in different
// shards, and that there is a pause between them.
func TestSingleFaultsWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quiet := harmless("quiet", nemesis.AtNodes, "x", nil, func() {})
		all := runSchedule(t.Context(), Config{Nemeses: []nemesis.Nemesis{quiet}, Schedule: nemesis.Schedule{
			OneAtATime: true,
			Faults:     []nemesis.PlannedFault{planned("quiet", 0, 10*time.Millisecond), planned("quiet", 1, 0)},
		}})
		if len(all) != 2 || time.Duration(all[1].from-all[0].to) < nemesis.PauseBetweenSingles {
			t.Errorf("%+v", all)
		}
	})
}

package lab

import (
	"errors"
	"slices"
	"sync"
	"testing"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/schedule"
)

func failing(seed uint64) *sim.Result {
	return &sim.Result{
		Seed:     seed,
		Verdict:  sim.Failed,
		Trace:    "a trace",
		Memory:   "a memory",
		Outcomes: map[lin.Outcome]int{lin.Applied: 600},
		Fired:    map[string]int{"kill": 2},
		Virtual:  60,
		Failures: []cluster.Failure{{Oracle: "digest"}, {Oracle: "replay"}, {Oracle: "digest"}},
	}
}

// TestLowestFailingSeedIsReported: if several seeds run at the same time, the lowest one that finds
// the bug is reported, even if it ends last. After one has found it, no further seed begins.
func TestLowestFailingSeedIsReported(t *testing.T) {
	var mu sync.Mutex
	var begun []uint64
	killed := make(chan struct{}) // by seed 5
	one := func(s *schedule.Schedule) *sim.Result {
		mu.Lock()
		begun = append(begun, s.Seed)
		mu.Unlock()
		switch s.Seed {
		case 2, 3: // both are slow, and seed 2 does not find the bug
			<-killed
		}
		if s.Seed == 2 || s.Seed == 4 {
			return &sim.Result{Seed: s.Seed, Verdict: sim.Good, Virtual: 60}
		}
		return failing(s.Seed)
	}
	// seed 1 also fails without the patch
	passes := func(s *schedule.Schedule) (bool, error) { return s.Seed != 1, nil }
	told := 0
	done := func(_ *schedule.Schedule, r *sim.Result) bool {
		told++
		return true
	}
	after := func(s *schedule.Schedule) (bool, error) {
		ok, err := passes(s)
		if s.Seed == 5 {
			close(killed)
		}
		return ok, err
	}
	k, err := hunt(t.Context(), one, after, Campaign{From: 1, To: 100, Workers: 3, Done: done})
	if err != nil || !k.Killed || *k.Seed != 3 || k.Schedule.Seed != 3 || k.Seeds != 3 || k.Virtual != 180 ||
		k.Verdict != Killed {
		t.Errorf("%+v, %v; want a kill by seed 3, the third", k, err)
	}
	slices.Sort(begun)
	if !slices.Equal(begun, []uint64{1, 2, 3, 4, 5}) || told != 5 {
		t.Errorf("%v were begun, %d told", begun, told)
	}
}

// TestHuntEndsForEveryOutcome: the bug counts as not found if all seeds pass, or also fail without
// the patch. If the program without the patch cannot run, the search ends.
func TestHuntEndsForEveryOutcome(t *testing.T) {
	fails := func(s *schedule.Schedule) *sim.Result { return failing(s.Seed) }
	k, err := hunt(t.Context(), fails, func(*schedule.Schedule) (bool, error) { return false, nil },
		Campaign{From: 7, To: 9, Workers: 2})
	if err != nil || k.Killed || k.Seed != nil || k.Seeds != 3 || k.Verdict != Survived || k.Fired["kill"] != 6 ||
		k.Outcomes[lin.Applied] != 1800 {
		t.Errorf("%+v, %v", k, err)
	}
	vague := func(s *schedule.Schedule) *sim.Result {
		return &sim.Result{Seed: s.Seed, Verdict: []sim.Verdict{sim.Good, sim.Undecided}[s.Seed%2]}
	}
	k, err = hunt(t.Context(), vague, func(*schedule.Schedule) (bool, error) { return true, nil },
		Campaign{From: 1, To: 5, Workers: 2})
	if err != nil || k.Killed || k.Seeds != 5 || k.UndecidedSeeds != 3 {
		t.Errorf("%+v, %v; want 3 seeds undecided", k, err)
	}
	broken, asked := errors.New("no such program"), 0
	k, err = hunt(t.Context(), fails, func(*schedule.Schedule) (bool, error) {
		asked++
		return false, broken
	}, Campaign{From: 7, To: 900, Workers: 2})
	if !errors.Is(err, broken) || k.Killed || asked != 1 {
		t.Errorf("%+v, %v, asked %d times", k, err, asked)
	}
}

// TestSeedMustPassWithoutThePatch: a failure counts only if the program without the patch passes
// the same seed.
func TestSeedMustPassWithoutThePatch(t *testing.T) {
	for verdict, want := range map[sim.Verdict]bool{
		sim.Good:      true,
		sim.Vacuous:   true,
		sim.Failed:    false,
		sim.Undecided: false,
	} {
		if Passes(&sim.Result{Verdict: verdict}) != want {
			t.Errorf("a plain run that is %s: passes %t", verdict, !want)
		}
	}
}

package mutation

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/mutants"
	"github.com/kvorum/kvorum/sim/results"
)

// world decides the results of runs. Each baseline takes a second, and reaches all mutants except
// "unreached".
type world struct {
	mutants []string
	kills   map[string]input // the only input that kills a mutant

	mu   sync.Mutex
	runs []trial
}

func (w *world) execute(next trial) (run, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.runs = append(w.runs, next)
	active := strings.Fields(next.Mutants)
	r := run{Verdict: sim.Good, CPU: time.Second}
	r.Reached = slices.DeleteFunc(slices.Clone(w.mutants), func(name string) bool { return name == "unreached" })
	isKilled := func(name string) bool { return w.kills[name] == next.input }
	areBothGuardsOff := slices.Contains(active, "first-guard") && slices.Contains(active, "second-guard")
	if slices.ContainsFunc(active, isKilled) || areBothGuardsOff {
		if r.Verdict = sim.Failed; next.isSeed() {
			r.Oracle = "exit"
		}
	}
	return r, nil
}

// search runs a search in which all mutants have survived an earlier search.
func (w *world) search(t *testing.T, file string, budget time.Duration) map[string]results.Mutant {
	j, err := openJournal(file, w.execute)
	if err != nil {
		t.Fatal(err)
	}
	var candidates []*candidate
	for _, name := range w.mutants {
		function, _, _ := strings.Cut(name, "/")
		candidates = append(candidates, &candidate{
			Mutant:    results.Mutant{Name: name},
			earlier:   results.Mutant{Tried: 1},
			functions: []string{function},
			budget:    budget,
		})
	}
	found := map[string]results.Mutant{}
	limits := Limits{From: 1, To: 100, RandomTests: []string{"TestRandom"}}
	err = limits.search(j, candidates, func(c *candidate) {
		w.mu.Lock()
		defer w.mu.Unlock()
		found[c.Name] = c.Mutant
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestGroupsFindEachKillWithFewRuns(t *testing.T) {
	w := &world{
		mutants: []string{"first-guard", "second-guard", "unreached", "same/a", "same/b", "random", "late"},
		kills: map[string]input{
			"same/a": {Seed: 2},
			"same/b": {Seed: 2},
			"random": {Seed: 4, RandomTest: "TestRandom"},
			"late":   {Seed: 50},
		},
	}
	for i := range 100 {
		w.mutants = append(w.mutants, fmt.Sprint("survivor-", i))
	}
	found := w.search(t, filepath.Join(t.TempDir(), "journal"), 8*time.Second)
	for _, want := range []results.Mutant{
		{Name: "same/a", Seed: 2, Oracle: "exit", Tried: 3, HuntCPU: 3},
		{Name: "same/b", Seed: 2, Oracle: "exit", Tried: 3, HuntCPU: 3},
		{Name: "random", Seed: 4, RandomTest: "TestRandom", Tried: 6, HuntCPU: 6},
		{Name: "first-guard", Tried: 8, HuntCPU: 8}, // it fails only together with another mutant
		{Name: "late", Tried: 8, HuntCPU: 8},
		{Name: "survivor-99", Tried: 8, HuntCPU: 8},
		{Name: "unreached", Tried: 2, Unreached: 6, HuntCPU: 8},
	} {
		if got := found[want.Name]; got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	for _, r := range w.runs {
		if strings.Contains(r.Mutants, "same/a") && strings.Contains(r.Mutants, "same/b") {
			t.Errorf("two mutants of one function were active together: %s", r.Mutants)
		}
	}
	if alone := 8 * len(w.mutants); len(w.runs) > alone/5 {
		t.Errorf("%d runs; each mutant alone would need %d", len(w.runs), alone)
	}
}

func TestEarlierKillIsRepeatedFirst(t *testing.T) {
	w := &world{mutants: []string{"same", "moved"}, kills: map[string]input{"same": {Seed: 40}, "moved": {Seed: 1}}}
	j, _ := openJournal(filepath.Join(t.TempDir(), "journal"), w.execute)
	var candidates []*candidate
	for _, name := range w.mutants {
		candidates = append(candidates, &candidate{
			Mutant:  results.Mutant{Name: name},
			earlier: results.Mutant{Name: name, Seed: 40, Oracle: "model", Tried: 30},
			budget:  time.Second,
		})
	}
	if err := (Limits{From: 1, To: 100}).search(j, slices.Clone(candidates), func(*candidate) {}); err != nil {
		t.Fatal(err)
	}
	for i, want := range []results.Mutant{
		{Name: "same", Seed: 40, Oracle: "exit", Tried: 30},
		{Name: "moved", Seed: 1, Oracle: "exit", Tried: 1, HuntCPU: 1},
	} {
		if got := candidates[i].Mutant; got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}

func TestFocusTriesSeedsOfOneRandomTest(t *testing.T) {
	w := &world{kills: map[string]input{
		"rare":  {Seed: focusedSeeds, RandomTest: "TestRandom"},
		"rarer": {Seed: focusedSeeds + 1, RandomTest: "TestRandom"},
	}}
	j, _ := openJournal(filepath.Join(t.TempDir(), "journal"), w.execute)
	for _, want := range []results.Mutant{
		{Name: "rare", Seed: focusedSeeds, RandomTest: "TestRandom", Tried: focusedSeeds, HuntCPU: focusedSeeds},
		{Name: "rarer", Tried: focusedSeeds, HuntCPU: focusedSeeds},
	} {
		c := &candidate{Mutant: results.Mutant{Name: want.Name}}
		if err := (Limits{From: 1, To: 100}).focus(j, c, "TestRandom"); err != nil || c.Mutant != want {
			t.Errorf("got %+v, %v; want %+v", c.Mutant, err, want)
		}
	}
}

func TestSearchResumesWithAGreaterBudget(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	w := &world{mutants: []string{"bug"}, kills: map[string]input{"bug": {Seed: 3}}}
	if got := w.search(t, file, 2*time.Second)["bug"]; got.Status() != results.Survived {
		t.Errorf("with a small budget: %+v", got)
	}
	if got := w.search(t, file, time.Hour)["bug"]; got.Seed != 3 || got.Tried != 4 {
		t.Errorf("with a large budget: %+v", got)
	}
	for i, r := range w.runs {
		if r.isSeed() && slices.Contains(w.runs[:i], r) {
			t.Errorf("%+v was repeated", r)
		}
	}
}

func TestDirectedTestKillsOnlyIfItPassesWithoutTheMutant(t *testing.T) {
	test := input{KilledBy: "TestIt"}
	for _, c := range []struct {
		baseline, mutant sim.Verdict
		want             bool
	}{{sim.Good, sim.Failed, true}, {sim.Good, sim.Good, false}, {sim.Failed, sim.Failed, false}} {
		runs := map[trial]run{{test, ""}: {Verdict: c.baseline}, {test, "bug"}: {Verdict: c.mutant}}
		j, _ := openJournal(filepath.Join(t.TempDir(), "journal"), func(next trial) (run, error) {
			return runs[next], nil
		})
		a := Analysis{journal: j}
		if got, err := a.headerKills(mutants.Mutant{Name: "bug", KilledBy: "TestIt"}); got != c.want || err != nil {
			t.Errorf("the test is %s, and %s with the mutant: killed is %t (%v)", c.baseline, c.mutant, got, err)
		}
	}
}

func TestInterruptedRunIsNotSaved(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	j, _ := openJournal(file, func(trial) (run, error) { return run{Verdict: sim.Undecided}, context.Canceled })
	err := Limits{From: 1, To: 7}.search(j, []*candidate{{budget: time.Hour}}, func(*candidate) {})
	if saved, _ := results.ReadLines[run](file); !errors.Is(err, context.Canceled) || len(saved) > 0 {
		t.Errorf("%v, saved %v", err, saved)
	}
}

func TestJournalRemembersFailedSeedsButNotTests(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	for _, step := range []struct {
		verdict sim.Verdict
		want    []string
	}{{sim.Failed, []string{"TestIt", "seed 1"}}, {sim.Good, []string{"seed 1"}}} {
		j, _ := openJournal(file, func(trial) (run, error) { return run{Verdict: step.verdict}, nil })
		for _, next := range []trial{{input{Seed: 1}, ""}, {input{Seed: 2}, "bug"}, {input{KilledBy: "TestIt"}, ""}} {
			if _, err := j.get(next); err != nil {
				t.Fatal(err)
			}
		}
		if got := j.failedBaselines(); !slices.Equal(got, step.want) {
			t.Errorf("%q have failed, want %q", got, step.want)
		}
	}
}

func TestOnlyARepeatedFailureCounts(t *testing.T) {
	for _, verdicts := range [][]sim.Verdict{{sim.Good}, {sim.Failed, sim.Good}, {sim.Failed, sim.Failed}} {
		calls := 0
		r, _ := confirmFailure(func() (run, error) {
			calls++
			return run{Verdict: verdicts[calls-1]}, nil
		})
		if calls != len(verdicts) || r.Verdict != verdicts[calls-1] {
			t.Errorf("%v: %s after %d runs", verdicts, r.Verdict, calls)
		}
	}
}

package mutation

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/mutants"
	"github.com/kvorum/kvorum/sim/results"
)

// seeds describes the seeds from 1 on: without the mutant "bug", and with it.
var seeds = []struct {
	baseline, mutant sim.Verdict
	reaches          string
	cpu              time.Duration
}{
	1: {sim.Failed, sim.Failed, "bug", time.Second},
	2: {sim.Good, sim.Good, "other", time.Second},
	3: {sim.Good, sim.Undecided, "bug", time.Second},
	4: {sim.Good, sim.Good, "bug", 10 * time.Second},
	5: {sim.Good, sim.Good, "bug", time.Second},
	6: {sim.Good, sim.Failed, "bug", time.Second},
	7: {sim.Good, sim.Failed, "bug", time.Second},
}

func TestSearchResumesWithAGreaterBudget(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	var executed []trial
	execute := func(next trial) (run, error) {
		if slices.Contains(executed, next) {
			t.Errorf("%+v was repeated", next)
		}
		executed = append(executed, next)
		s := seeds[next.Seed]
		if next.Mutant == "" {
			return run{Verdict: s.baseline, CPU: s.cpu, Reached: []string{s.reaches}}, nil
		}
		return run{Verdict: s.mutant, CPU: s.cpu, Oracle: "exit"}, nil
	}
	killed := results.Mutant{
		Name:      "bug",
		Seed:      6,
		Oracle:    "exit",
		Tried:     3,
		Undecided: 1,
		Unreached: 1,
		CPU:       3,
		HuntCPU:   15,
	}
	for _, step := range []struct {
		budget time.Duration
		want   results.Mutant
	}{
		{time.Second / 2, results.Mutant{Name: "bug"}}, // all seeds are too long
		{2 * time.Second, results.Mutant{Name: "bug", Tried: 2, Undecided: 1, Unreached: 1, CPU: 2, HuntCPU: 14}},
		{5 * time.Second, killed},
		{time.Hour, killed},
		{time.Second, killed},
		{time.Hour, results.Mutant{Name: "unreached", Unreached: 6, HuntCPU: 16}},
	} {
		j, err := openJournal(file, execute)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := (Limits{1, 7, step.budget}).search(j, step.want.Name); got != step.want || err != nil {
			t.Errorf("with %s: %+v (%v), want %+v", step.budget, got, err, step.want)
		}
	}
}

func TestSeedsRunOnlyIfTheHeaderDoesNotKill(t *testing.T) {
	bySeed := results.Mutant{Name: "bug", Seed: 1, Oracle: "exit", Tried: 1}
	for _, c := range []struct {
		baseline, mutant sim.Verdict // of the test
		want             results.Mutant
	}{
		{sim.Good, sim.Failed, results.Mutant{Name: "bug", KilledBy: "TestIt"}},
		{sim.Good, sim.Good, bySeed},
		{sim.Failed, sim.Failed, bySeed},
	} {
		runs := map[trial]run{
			{KilledBy: "TestIt"}:                {Verdict: c.baseline},
			{KilledBy: "TestIt", Mutant: "bug"}: {Verdict: c.mutant},
			{Seed: 1}:                           {Verdict: sim.Good, Reached: []string{"bug"}},
			{Seed: 1, Mutant: "bug"}:            {Verdict: sim.Failed, Oracle: "exit"},
		}
		j, _ := openJournal(filepath.Join(t.TempDir(), "journal"), func(next trial) (run, error) {
			return runs[next], nil
		})
		a := Analysis{config: Config{Limits: Limits{1, 1, time.Hour}}, journal: j}
		if got, err := a.TryHeaderFirst(mutants.Mutant{Name: "bug", KilledBy: "TestIt"}); got != c.want || err != nil {
			t.Errorf("the test is %s, and %s with the mutant: %+v (%v), want %+v",
				c.baseline, c.mutant, got, err, c.want)
		}
	}
}

func TestInterruptedRunIsNotSaved(t *testing.T) {
	file := filepath.Join(t.TempDir(), "journal")
	j, _ := openJournal(file, func(trial) (run, error) { return run{Verdict: sim.Undecided}, context.Canceled })
	_, err := Limits{1, 7, time.Hour}.search(j, "bug")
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
		for _, next := range []trial{{Seed: 1}, {Mutant: "bug", Seed: 2}, {KilledBy: "TestIt"}} {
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

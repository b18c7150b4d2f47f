package kvsim

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

// TestMissedShrinkingGoalsAreReported: each requirement can be missed alone.
func TestMissedShrinkingGoalsAreReported(t *testing.T) {
	hunts := func(change func(i int, s *lab.Small)) (list []lab.HuntResult) {
		for i := range 10 {
			s := &lab.Small{Oracle: "digest", Faults: 4, Operations: 30, Bytes: 2000, Runs: 9, Seconds: 60}
			change(i, s)
			list = append(list, lab.HuntResult{Patch: "p", Killed: true, Small: s})
		}
		return append(list, lab.HuntResult{Patch: "survivor"})
	}
	for name, c := range map[string]struct {
		change func(i int, s *lab.Small)
		missed string // the first word of the requirement that is missed
	}{
		"all met":               {func(int, *lab.Small) {}, ""},
		"two of ten are long":   {func(i int, s *lab.Small) { s.Operations += i / 8 * 100 }, ""},
		"three of ten are long": {func(i int, s *lab.Small) { s.Operations += i / 7 * 100 }, "7 of 10"},
		"many faults in three":  {func(i int, s *lab.Small) { s.Faults += i / 7 * 5 }, "7 of 10"},
		"three take too long":   {func(i int, s *lab.Small) { s.Seconds += float64(i / 7 * 1000) }, "7 of 10"},
		"five faults":           {func(_ int, s *lab.Small) { s.Faults = 5 }, "median of faults 5"},
		"31 operations":         {func(_ int, s *lab.Small) { s.Operations = 31 }, "median of operations 31"},
		"one large file":        {func(i int, s *lab.Small) { s.Bytes += i / 9 * 8000 }, "largest file 10000 bytes"},
	} {
		var missed []string
		for _, b := range judgeShrinking(hunts(c.change)) {
			if !b.met {
				missed = append(missed, b.what)
			}
		}
		if text := strings.Join(missed, "; "); len(missed) > 1 || !strings.HasPrefix(text, c.missed) || (c.missed == "") != (text == "") {
			t.Errorf("%s: missed %q, want %q", name, text, c.missed)
		}
	}
	list := hunts(func(int, *lab.Small) {})
	for i := range 3 {
		list[i].Small = nil // did not fail again
	}
	var out bytes.Buffer
	shrinkTable(&out, list)
	for _, want := range []string{"MISSED  7 of 10", "did not fail again", "2000"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is not in\n%s", want, out.String())
		}
	}
}

// TestCampaignSaysHowToGoOn: a campaign prints commands for the worst seed that can be copied.
func TestCampaignSaysHowToGoOn(t *testing.T) {
	bad := lab.Summary{Verdicts: map[sim.Verdict]int{sim.Failed: 1, sim.Vacuous: 2}, Failing: []lab.Failing{{Seed: 7, Verdict: sim.Failed}, {Seed: 3, Verdict: sim.Vacuous}}}
	thin := lab.Summary{Verdicts: map[sim.Verdict]int{sim.Vacuous: 1}, Failing: []lab.Failing{{Seed: 3, Verdict: sim.Vacuous}}}
	for name, c := range map[string]struct {
		out       string
		of        lab.Summary
		want, not string
	}{
		"nothing kept":  {"", bad, "kvsim run --seed 7 --duration 20s", "replay"},
		"kept":          {"d", bad, "kvsim shrink d/seed-7.json", "--seed"},
		"only vacuous":  {"d", thin, "achieved too little", "shrink"},
		"all were good": {"d", lab.Summary{}, "", "seed"},
	} {
		var said bytes.Buffer
		campaign := campaignCmd{Out: c.out}
		campaign.Duration, campaign.Faults = 20*time.Second, "swarm"
		campaign.printNext(&program{t.Context(), "kvsim", nil, &said, &said}, c.of)
		if !strings.Contains(said.String(), c.want) || strings.Contains(said.String(), c.not) || (c.want == "") != (said.Len() == 0) {
			t.Errorf("%s: %s", name, said.String())
		}
	}
	if text := verdicts(map[sim.Verdict]int{sim.Good: 3, sim.Failed: 1}); text != "1 failed, 3 good" {
		t.Error(text)
	}
}

// TestFaultsWithoutEffectAreReported: without this report, a run whose faults had no effect would
// look good.
func TestFaultsWithoutEffectAreReported(t *testing.T) {
	s := &schedule.Schedule{Faults: []schedule.Fault{{ID: "kill"}, {ID: "power-cluster"}, {ID: "power-cluster"}, {ID: "pause"}}}
	if classes := listed(withoutEffect(s, map[string]int{"kill": 2})); classes != "power-cluster, pause" {
		t.Error(classes)
	}
}

// TestProgressBarWritesNothingToFiles: a progress bar in a log file would add a line for each step.
func TestProgressBarWritesNothingToFiles(t *testing.T) {
	var log strings.Builder
	bar := newBar(&log, 2, "seeds")
	for range 2 {
		if err := bar.Add(1); err != nil {
			t.Error(err)
		}
	}
	if err := bar.Finish(); err != nil || log.Len() > 0 {
		t.Errorf("%q, %v", log.String(), err)
	}
}

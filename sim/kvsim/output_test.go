package kvsim

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/mutants"
	"github.com/kvorum/kvorum/sim/results"
	"github.com/kvorum/kvorum/sim/schedule"
)

// TestCampaignSaysHowToGoOn: a campaign prints commands for the worst seed that can be copied.
func TestCampaignSaysHowToGoOn(t *testing.T) {
	bad := lab.Summary{
		Verdicts: map[sim.Verdict]int{sim.Failed: 1, sim.Vacuous: 2},
		Failing:  []lab.Failing{{Seed: 7, Verdict: sim.Failed}, {Seed: 3, Verdict: sim.Vacuous}},
	}
	thin := lab.Summary{
		Verdicts: map[sim.Verdict]int{sim.Vacuous: 1},
		Failing:  []lab.Failing{{Seed: 3, Verdict: sim.Vacuous}},
	}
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
		if !strings.Contains(said.String(), c.want) || strings.Contains(said.String(), c.not) ||
			(c.want == "") != (said.Len() == 0) {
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
	s := &schedule.Schedule{
		Faults: []schedule.Fault{{ID: "kill"}, {ID: "power-cluster"}, {ID: "power-cluster"}, {ID: "pause"}},
	}
	if classes := listed(withoutEffect(s, map[string]int{"kill": 2})); classes != "power-cluster, pause" {
		t.Error(classes)
	}
}

func TestProgressIsPrintedWithoutATerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		progress, stop := (&program{stderr: &log}).progress(4, "seeds")
		<-time.After(2 * time.Second)
		progress.Add(1)
		<-time.After(5 * time.Second)
		stop()
		if want := "    1 s  0 of 4 seeds\n    6 s  1 of 4 seeds, about 18s left\n"; log.String() != want {
			t.Errorf("%q, want %q", log.String(), want)
		}
	})
}

func TestExitCodeFollowsThePrintedVerdict(t *testing.T) {
	list := []mutants.Mutant{{Name: "bug"}, {Name: "fine", Harmless: true}}
	type found = map[string]results.Mutant
	var out strings.Builder
	p := &program{t.Context(), "kvsim", nil, &out, io.Discard}
	expect := func(err error, verdict string, code int) {
		t.Helper()
		got := cli.Report(io.Discard, "", "", err)
		if got != code || !strings.Contains(out.String(), `"verdict":"`+verdict) {
			t.Errorf("code %d after %s, want %d and %s", got, out.String(), code, verdict)
		}
		out.Reset()
	}
	expect(p.finish(lab.HuntResult{Verdict: lab.Killed}), "killed", exitGood)
	expect(p.finish(lab.HuntResult{Verdict: lab.Survived}), "survived", exitFailed)
	killed := found{"bug": {Oracle: "exit"}}
	tested := found{"bug": {KilledBy: "TestIt"}}
	survived := found{"bug": {Tried: 1}}
	var c mutantsCmd
	expect(c.finish(p, list, nil, found{"bug": {Oracle: "exit"}, "fine": {Tried: 1}}, nil), "good", exitGood)
	expect(c.finish(p, list, nil, found{"bug": {Oracle: "exit"}, "fine": {Oracle: "exit"}}, nil), "failed", exitFailed)
	expect(c.finish(p, list, nil, killed, []string{"seed 1"}), "failed", exitFailed)
	expect(c.finish(p, list, nil, survived, nil), "survived", exitFailed)
	c.Record = true
	expect(c.finish(p, list, nil, survived, nil), "survived", exitFailed)
	expect(c.finish(p, list, nil, tested, nil), "good", exitGood)
	rarely := map[string]results.KillRate{"bug": {Kills: 1, Runs: 30}}
	expect(c.finish(p, list, rarely, survived, nil), "good", exitGood) // it has survived by chance
	expect(c.finish(p, list, nil, nil, nil), "undecided", exitUndecided)
}

func TestLostKillFailsUnlessChanceExplainsIt(t *testing.T) {
	always := results.KillRate{Kills: 3, Runs: 3}
	for name, c := range map[string]struct {
		before results.KillRate
		now    results.Mutant
		want   int
	}{
		"chance of 1 in 50116": {always, results.Mutant{Tried: 65}, exitFailed},
		"chance of 1 in 47905": {always, results.Mutant{Tried: 64}, exitGood},
		"rarely killed":        {results.KillRate{Kills: 3, Runs: 40}, results.Mutant{Tried: 60}, exitGood},
		"never killed":         {results.KillRate{}, results.Mutant{Tried: 60}, exitGood},
		"no longer reached":    {always, results.Mutant{Unreached: 100}, exitFailed},
		"killed late":          {always, results.Mutant{Tried: 60, Oracle: "exit"}, exitGood},
		"directed run":         {always, results.Mutant{Tried: 60, Origin: results.Origin{Flags: "--grow"}}, exitGood},
	} {
		c.now.KilledBy = "TestIt"
		p, list := &program{t.Context(), "kvsim", nil, io.Discard, io.Discard}, []mutants.Mutant{{Name: "bug"}}
		err := new(mutantsCmd).finish(p, list, map[string]results.KillRate{"bug": c.before},
			map[string]results.Mutant{"bug": c.now}, nil)
		if got := cli.Report(io.Discard, "", "", err); got != c.want {
			t.Errorf("%s: code %d, want %d", name, got, c.want)
		}
	}
}

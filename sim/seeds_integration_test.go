//go:build integration

package sim_test

import (
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

func TestMoreSeedsAreGood(t *testing.T) { runSeeds(t, 2, 4) }

// TestSchedulesOfFixedBugsPass runs every schedule that once found a bug. With later versions of
// kvorum, such a schedule may no longer find it, so each bug also has a unit test.
// Those about the journal, checkpoints, a small node, a large shard, the expiry of writers and
// greedy neighbors found none: they have what few seeds have.
func TestSchedulesOfFixedBugsPass(t *testing.T) {
	names, err := filepath.Glob("testdata/regressions/*.json")
	if err != nil || len(names) == 0 {
		t.Fatalf("no regressions: %v", err)
	}
	l := openLab(t)
	for _, name := range names {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".json"), func(t *testing.T) {
			t.Parallel()
			s, err := lab.ReadSchedule(name)
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range l.Run(t.Context(), s, cluster.Options{}).Failures {
				t.Errorf("%.3f s, %s: %s", f.At, f.Oracle, f.Detail)
			}
		})
	}
}

// oraclesOfShortages are the oracles that a known bug may make fail. A known bug stops progress or
// exceeds a limit, but never gives a wrong answer.
var oraclesOfShortages = []string{
	"resource-limits", "modest-progress", "honest-status", "own-work", "room-is-used", "copy-ends",
	"convergence", "unfinished-changes",
}

// TestSchedulesOfKnownBugsFail runs the schedules that show bugs which are not fixed yet. Each must
// fail as its field known_failure says. When the bug is fixed, remove that field and move the
// schedule to testdata/regressions.
func TestSchedulesOfKnownBugsFail(t *testing.T) {
	names, err := filepath.Glob("testdata/known-bugs/*.json")
	if err != nil || len(names) == 0 {
		t.Fatalf("no schedules: %v", err)
	}
	l := openLab(t)
	for _, name := range names {
		t.Run(strings.TrimSuffix(filepath.Base(name), ".json"), func(t *testing.T) {
			t.Parallel()
			s, err := lab.ReadSchedule(name)
			if err != nil || s.KnownFailure == nil {
				t.Fatalf("the schedule is invalid, or has no known_failure: %v", err)
			}
			failures := l.Run(t.Context(), s, cluster.Options{}).Failures
			if !slices.ContainsFunc(failures, func(f cluster.Failure) bool {
				return s.KnownFailure.Matches(f.Oracle, f.Detail)
			}) {
				t.Errorf("the run lacks the failure %+v; it has %v", *s.KnownFailure, failures)
			}
			for _, f := range failures {
				if f.Oracle == s.KnownFailure.Fixed {
					t.Errorf("a bug that was fixed is back: %v", f)
				}
				if !slices.Contains(oraclesOfShortages, f.Oracle) {
					t.Errorf("a shortage cannot explain this failure: %v", f)
				}
			}
		})
	}
}

// TestSameSeedGivesSameTrace: a run is the same on one CPU alone and together with other
// runs.
func TestSameSeedGivesSameTrace(t *testing.T) {
	l := openLab(t)
	s := lab.Draw(1000, schedule.Defaults{Duration: 8 * time.Second})
	first := l.Run(t.Context(), s, cluster.Options{})
	beside := l.Campaign(t.Context(), lab.Campaign{
		From:     s.Seed,
		To:       s.Seed + 1,
		Workers:  2,
		Defaults: schedule.Defaults{Duration: 8 * time.Second},
	})[0]
	before := runtime.GOMAXPROCS(1)
	alone := l.Run(t.Context(), s, cluster.Options{})
	runtime.GOMAXPROCS(before)
	for name, again := range map[string]*sim.Result{"beside another": beside, "on one CPU": alone} {
		if again.Trace != first.Trace || again.Memory != first.Memory {
			t.Errorf("seed %d %s: trace %.12s and %.12s, memory %.12s and %.12s",
				s.Seed, name, again.Trace, first.Trace, again.Memory, first.Memory)
		}
	}
}

// TestFaultsHitStepsOfProtocols has one step of each kind: a call between nodes, a control message,
// a reply to a client, a log entry, and a logged line.
func TestFaultsHitStepsOfProtocols(t *testing.T) {
	s, err := schedule.Read(strings.NewReader(`{"version":3,"seed":1,"nodes":3,"shards":2,"router":true,"duration":"6s",
	"workload":{"clients":2,"rate":20,"features":["transfers"]},"faults":[
	{"id":"lost-message","for":"4s","mode":"transaction: commit reply"},
	{"id":"late-message","for":"6s","mode":"read: confirmation reply","amount":0.02},
	{"id":"late-message","for":"6s","mode":"transaction: client reply","amount":0.02},
	{"id":"kill","at":"4s","for":"100ms","on":{"kind":"step","match":"write: put committed"},"nodes":["coordinator"]},
	{"id":"pause","for":"100ms","on":{"kind":"step","match":"election: leader ready"}}]}`))
	if err != nil {
		t.Fatal(err)
	}
	r := openLab(t).Run(t.Context(), s, cluster.Options{})
	for _, f := range s.Faults {
		step := f.Mode
		if f.On != nil {
			step = f.On.Match
		}
		if r.Reached["fault at "+step] == 0 || r.Fired[f.ID] == 0 {
			t.Errorf("%s has not hit %q", f.ID, step)
		}
	}
	if len(r.Failures) > 0 {
		t.Errorf("failures: %v", r.Failures)
	}
}

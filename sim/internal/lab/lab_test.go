package lab

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/schedule"
)

// TestDirectoryIsReplacedOnlyIfOurs: --out never deletes files that kvsim did not write, and an
// interrupted run does not delete those of an earlier run.
func TestDirectoryIsReplacedOnlyIfOurs(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run")
	begin := func(seed uint64) *Directory {
		t.Helper()
		directory, err := NewDirectory(path, Draw(seed, schedule.Defaults{}))
		if err != nil {
			t.Fatal(err)
		}
		return directory
	}
	holds := func(when string, seed uint64, others ...string) {
		t.Helper()
		if s, err := ReadSchedule(path); err != nil || s.Seed != seed {
			t.Errorf("%s: the schedule is %v, %v", when, s, err)
		}
		want := append([]string{
			markFile, ReadmeFile, CommitsFile, traceviewer.File, HistoryFile, LogFile, ReportDirectory,
			ResultFile, ScheduleFile,
		}, others...)
		var names []string
		for _, e := range must(os.ReadDir(path)) {
			names = append(names, e.Name())
		}
		if slices.Sort(want); !slices.Equal(names, want) {
			t.Errorf("%s: the directory holds %q", when, names)
		}
	}
	over := func() *Record {
		return NewRecord(&sim.Result{
			Verdict: sim.Good,
			Viewer:  &traceviewer.Run{},
			Report:  &lin.Report{Verdict: lin.Linearizable},
		}, nil)
	}
	first := begin(1)
	_, err := ReadSchedule(path)
	if err == nil || !strings.Contains(err.Error(), "name "+filepath.Join(path, unfinished)) {
		t.Errorf("only a run that was broken off is there: %v", err)
	}
	if err := first.Finish(Draw(1, schedule.Defaults{}), over()); err != nil {
		t.Fatal(err)
	}
	holds("after a run", 1)
	begin(2)
	holds("while another one is under way", 1, unfinished)
	if s, err := ReadSchedule(filepath.Join(path, unfinished)); err != nil || s.Seed != 2 {
		t.Errorf("a run that is broken off leaves the schedule %v, %v", s, err)
	}
	if err := begin(3).Finish(Draw(3, schedule.Defaults{}), over()); err != nil {
		t.Fatal(err)
	}
	holds("after that", 3)

	last, notes := begin(4), filepath.Join(path, "notes.txt")
	if err := os.WriteFile(notes, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := last.Finish(Draw(4, schedule.Defaults{}), over()); err == nil ||
		!strings.Contains(err.Error(), "notes.txt") {
		t.Errorf("somebody put a file into it meanwhile: %v", err)
	}
	if _, err := NewDirectory(path, &schedule.Schedule{}); err == nil || !strings.Contains(err.Error(), "notes.txt") {
		t.Errorf("with a file of somebody else in it: %v", err)
	}
	if err := OfCampaign().Make(path); err == nil {
		t.Error("a campaign replaced a run")
	}
	if err := errors.Join(os.Remove(notes), os.Remove(filepath.Join(path, markFile))); err != nil {
		t.Fatal(err)
	}
	if _, err := NewDirectory(path, &schedule.Schedule{}); err == nil || !strings.Contains(err.Error(), "--out") {
		t.Errorf("a stranger's directory: %v", err)
	}
	if s, err := ReadSchedule(path); err != nil || s.Seed != 3 {
		t.Errorf("a stranger's file is gone: %v", err)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// TestReportSaysWhatTheRunWas: the report of a vacuous run begins with this verdict, even if its
// history is linearizable.
func TestReportSaysWhatTheRunWas(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run")
	directory, err := NewDirectory(path, &schedule.Schedule{Seed: 4711})
	if err != nil {
		t.Fatal(err)
	}
	r := &sim.Result{
		Viewer:  &traceviewer.Run{},
		Verdict: sim.Vacuous,
		Vacuous: "3 writes acknowledged",
		Report:  &lin.Report{Verdict: lin.Linearizable},
		Failures: []cluster.Failure{
			{Oracle: "digest", At: 2, Detail: "n1 at index 7"},
			{Oracle: "stale reads", At: 65, Since: 1.5, Detail: "judged at the end"},
		},
	}
	if err := directory.Finish(&schedule.Schedule{Seed: 4711}, NewRecord(r, nil)); err != nil {
		t.Fatal(err)
	}
	for name, wants := range map[string][]string{
		// the history does not show this failure
		"index.html": {
			"<h1>vacuous: 3 writes acknowledged", "seed 4711", "<b>at 1.5s</b>: stale reads: judged",
			"<b>at 2s</b>: digest: n1 at index 7",
		},
		"report.txt": {"seed 4711", "digest: n1 at index 7"},
	} {
		text, err := os.ReadFile(filepath.Join(path, ReportDirectory, name))
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range wants {
			if !strings.Contains(string(text), want) {
				t.Errorf("%s lacks %q", name, want)
			}
		}
	}
}

func results(n int, change func(i int, r *sim.Result)) (list []*sim.Result) {
	classes, probes := faults.Classes(), sim.Probes()
	for i := range n {
		r := &sim.Result{
			Seed:    uint64(i + 1),
			Verdict: sim.Good,
			Virtual: 60,
			Fired:   map[string]int{},
			Reached: map[string]int{cluster.ProbeLeader: 4, cluster.ProbeInstall: 1, cluster.ProbeLoss: 1},
		}
		for _, c := range classes {
			r.Fired[c.ID] = 1
		}
		for _, p := range probes {
			if r.Reached[p.ID] == 0 {
				r.Reached[p.ID] = 1
			}
		}
		change(i, r)
		list = append(list, r)
	}
	return list
}

// TestSummaryVerdicts: a campaign is not good if a run failed or was undecided, or if important
// situations did not occur.
func TestSummaryVerdicts(t *testing.T) {
	for name, c := range map[string]struct {
		n      int
		change func(i int, r *sim.Result)
		want   sim.Verdict
	}{
		"all good":  {judged, func(int, *sim.Result) {}, sim.Good},
		"one fails": {10, func(i int, r *sim.Result) { r.Verdict = verdictIf(i == 3, sim.Failed) }, sim.Failed},
		"undecided": {10, func(i int, r *sim.Result) { r.Verdict = verdictIf(i == 3, sim.Undecided) }, sim.Undecided},
		"vacuous":   {10, func(i int, r *sim.Result) { r.Verdict = verdictIf(i == 3, sim.Vacuous) }, sim.Vacuous},
		"nothing":   {0, func(int, *sim.Result) {}, sim.Vacuous},
		"few vacuous": {
			judged, func(i int, r *sim.Result) { r.Verdict = verdictIf(i < 4, sim.Vacuous) }, sim.Good,
		},
		"many vacuous": {
			judged, func(i int, r *sim.Result) { r.Verdict = verdictIf(i < 5, sim.Vacuous) }, sim.Vacuous,
		},
		"missing rare fault": {1000, func(_ int, r *sim.Result) { delete(r.Fired, "bit-flip") }, sim.Good},
		"few leaders":        {judged, func(_ int, r *sim.Result) { r.Reached[cluster.ProbeLeader] = 2 }, sim.Vacuous},
		"few snapshots": {
			judged, func(i int, r *sim.Result) { r.Reached[cluster.ProbeInstall] = btoi(i%4 == 0) }, sim.Vacuous,
		},
		"few losses": {
			judged, func(i int, r *sim.Result) { r.Reached[cluster.ProbeLoss] = btoi(i%4 == 0) }, sim.Vacuous,
		},
		"too small to judge all": {
			judged - 1, func(_ int, r *sim.Result) { r.Reached[cluster.ProbeLeader] = 2 }, sim.Good,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := Summarize(results(c.n, c.change), time.Minute)
			if s.Verdict != c.want {
				t.Errorf("verdict %s, want %s", s.Verdict, c.want)
			}
		})
	}
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

func verdictIf(b bool, v sim.Verdict) sim.Verdict {
	if b {
		return v
	}
	return sim.Good
}

// TestDrawnSchedulesComeBack: a schedule that is written and read again is the same, and a seed
// always gives the same schedule.
func TestDrawnSchedulesComeBack(t *testing.T) {
	for seed := range uint64(20) {
		var first, again strings.Builder
		s := Draw(seed, schedule.Defaults{})
		if err := s.Write(&first); err != nil {
			t.Fatal(err)
		}
		read, err := schedule.Read(strings.NewReader(first.String()))
		if err != nil {
			t.Fatal(err)
		}
		if err := read.Write(&again); err != nil {
			t.Fatal(err)
		}
		if first.String() != again.String() {
			t.Fatalf("seed %d: %s came back as %s", seed, first.String(), again.String())
		}
		var second strings.Builder
		if err := Draw(seed, schedule.Defaults{}).Write(&second); err != nil || second.String() != first.String() {
			t.Fatalf("seed %d draws %s and then %s", seed, first.String(), second.String())
		}
		if len(s.Faults) > 0 &&
			!slices.IsSortedFunc(s.Faults, func(a, b schedule.Fault) int { return int(a.At - b.At) }) {
			t.Fatalf("seed %d: faults are not in order", seed)
		}
	}
}

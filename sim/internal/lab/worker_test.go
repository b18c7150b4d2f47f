package lab

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/schedule"
)

func TestCrashOfThePatchedSimulatorIsNoFailure(t *testing.T) {
	const failure = `echo '{"Failure":{"oracle":"exit"}}'; `
	for script, c := range map[string]struct {
		firstFailure, crashed bool
		verdict               sim.Verdict
	}{
		`echo '{"Outcome":{"Result":{"verdict":"'$V'"}}}'`: {verdict: sim.Good},

		"echo panic >&2; exit 2":   {verdict: sim.Undecided, crashed: true},
		"kill -KILL $$":            {verdict: sim.Undecided, crashed: true},
		failure + "exit 2":         {verdict: sim.Failed, crashed: true},
		failure + "exec sleep 999": {verdict: sim.Failed, firstFailure: true},
	} {
		w := worker{filepath.Join(t.TempDir(), "kvsim"), must(os.Open(t.TempDir()))}
		defer w.directory.Close()
		if err := os.WriteFile(w.executable, []byte("#!/bin/sh\n"+script), 0o700); err != nil {
			t.Fatal(err)
		}
		got, err := w.do(t.Context(), Task{
			Schedule:     &schedule.Schedule{},
			Env:          []string{"V=good"},
			FirstFailure: c.firstFailure,
		})
		if err != nil || got.Result.Verdict != c.verdict || (got.Crash != "") != c.crashed {
			t.Errorf("%s: %s, crash %q, %v", script, got.Result.Verdict, got.Crash, err)
		}
	}
}

package sim

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/sim/internal/timeline"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// TestOraclesAreListed: kvsim oracles lists every oracle that can fail.
func TestOraclesAreListed(t *testing.T) {
	listed := map[string]bool{}
	for _, o := range Oracles() {
		if listed[o.ID] || o.Line == "" {
			t.Errorf("%q is listed twice or says nothing", o.ID)
		}
		listed[o.ID] = true
	}
	fires := regexp.MustCompile(`\b(?:fail|problem|runFinalAction)\("([a-z][a-z -]*)"`)
	found := namedIn(t, fires, listed, "*.go", "internal/tap/*.go", "../internal/testkit/nodedisk/*.go")
	if len(found) < 30 {
		t.Errorf("only %d oracles were found in the source", len(found))
	}
}

// TestFrequentOracleDoesNotHideOthers: if one oracle fails again and again, the failures of others
// are still kept.
func TestFrequentOracleDoesNotHideOthers(t *testing.T) {
	w := &Simulation{Schedule: &schedule.Schedule{}, timeline: &timeline.Timeline{}, trace: vm.NewTrace(nil), failed: map[string]int{}}
	for range 500 {
		w.fail("stale reads", "one of many")
	}
	w.fail("linearizability", "the one that counts")
	if n := len(w.failures); n != maxFailures+1 || w.failures[n-1].Oracle != "linearizability" {
		t.Errorf("%d failures, the last of %s", n, w.failures[n-1].Oracle)
	}
}

// TestProbesAreListed: kvsim probes lists every situation that is counted, and every listed
// situation is counted.
func TestProbesAreListed(t *testing.T) {
	listed := map[string]bool{}
	for _, p := range Probes() {
		if listed[p.ID] || p.Line == "" {
			t.Errorf("%q is listed twice or says nothing", p.ID)
		}
		listed[p.ID] = true
	}
	counts := regexp.MustCompile(`\breach\("([^"]+)"\)`)
	found := namedIn(t, counts, listed, "*.go", "internal/tap/*.go")
	// these are counted by the names of constants
	found[ProbeLeader], found[ProbeInstall], found[ProbeLoss] = true, true, true
	for _, p := range applicationProbes() { // the applications count these
		found[p.ID] = true
	}
	for id := range listed {
		if !found[id] && !strings.HasPrefix(id, faultAt("")) { // counted by the name of the step
			t.Errorf("nothing counts %q", id)
		}
	}
}

// namedIn finds all matches of the expression's group in the source files. Each must be listed.
func namedIn(t *testing.T, what *regexp.Regexp, listed map[string]bool, patterns ...string) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	for _, pattern := range patterns {
		files, err := filepath.Glob(pattern)
		if err != nil || len(files) == 0 {
			t.Fatal(pattern, err)
		}
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range what.FindAllStringSubmatch(string(text), -1) {
				found[m[1]] = true
				if !listed[m[1]] {
					t.Errorf("%s: %q is not listed", file, m[1])
				}
			}
		}
	}
	return found
}

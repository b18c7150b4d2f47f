package sim

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/oracles"
	"github.com/kvorum/kvorum/sim/schedule"
)

// TestFailureBeyondRaftIsLabelled: the report says if a failure was caused by a fault that Raft
// does not tolerate.
func TestFailureBeyondRaftIsLabelled(t *testing.T) {
	failed := &Result{
		Verdict:  Failed,
		Failures: []cluster.Failure{{Oracle: "digest"}, {Oracle: "digest"}, {Oracle: "replay"}},
	}
	if got := failed.Reason(); got != "failed: digest, replay" {
		t.Errorf("%q", got)
	}
	failed.Beyond = []string{"lying-sync"}
	got := failed.Reason()
	if !strings.HasPrefix(got, "failed: digest, replay") ||
		!strings.Contains(got, "Raft does not tolerate the faults lying-sync") {
		t.Errorf("%q", got)
	}
}

// TestOraclesAreListed: kvsim oracles lists every oracle that can fail.
func TestOraclesAreListed(t *testing.T) {
	listed := map[string]bool{}
	for _, o := range oracles.All() {
		if listed[o.ID] || o.Line == "" {
			t.Errorf("%q is listed twice or says nothing", o.ID)
		}
		listed[o.ID] = true
	}
	fires := regexp.MustCompile(`\b(?:[fF]ail|problem|runFinalAction)\("([a-z][a-z -]*)"`)
	found := namedIn(t, fires, listed, "internal/cluster/*.go", "internal/faults/*.go", "internal/oracles/*.go",
		"internal/tap/*.go", "../internal/testkit/nodedisk/*.go")
	if len(found) < 30 {
		t.Errorf("only %d oracles were found in the source", len(found))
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
	counts := regexp.MustCompile(`\b[rR]each\("([^"]+)"\)`)
	found := namedIn(t, counts, listed, "internal/cluster/*.go", "internal/faults/*.go", "internal/oracles/*.go",
		"internal/tap/*.go")
	// these are counted by the names of constants
	found[cluster.ProbeLeader], found[cluster.ProbeInstall], found[cluster.ProbeLoss] = true, true, true
	for _, p := range applicationProbes() { // the applications count these
		found[p.ID] = true
	}
	for id := range listed {
		if !found[id] && !strings.HasPrefix(id, faults.FaultAt("")) { // counted by the name of the step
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

// TestRunThatStopsBeforeNodesStartHasAResult: a node may start late, after the first failure.
func TestRunThatStopsBeforeNodesStartHasAResult(t *testing.T) {
	w := newSimulation(&schedule.Schedule{Version: schedule.Version, Seed: 1, Shards: 1, Nodes: 3}, cluster.Options{
		Until:    "digest",
		Programs: &cluster.Programs{},
	})
	w.Journal.Fail("digest", "at the start")
	if r := w.checkAll(t.Context()); r.Verdict != Failed || len(r.Failures) != 1 {
		t.Errorf("%s, failures: %v", r.Verdict, r.Failures)
	}
}

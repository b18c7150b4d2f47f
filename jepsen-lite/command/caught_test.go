//go:build integration && nightly

package command

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/patch"
	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/internal/testkit/wasmbuild/wasm"
	"github.com/kvorum/kvorum/sim/mutants"
)

// TestStaleReadsOfFollowersAreCaught injects a bug: followers answer linearizable reads from their
// own state without asking the leader.
func TestStaleReadsOfFollowersAreCaught(t *testing.T) {
	code, l, out := runTrial(t, "--through", "nodes", "--nemesis", "pause-one", "--kvorum",
		buildWithBug(t, "read-follower-own-index"))
	if code != exitViolation || l.Verdict != "violation" || len(findingsBesides(l.Findings)) > 0 {
		t.Errorf("code %d, %s; findings %v", code, l.Verdict, l.Findings)
	}
	if f := l.Nemeses["pause-one"]; f.Fired == 0 || f.Fired != f.Proved {
		t.Errorf("pause-one: fired %d times, proved %d", f.Fired, f.Proved)
	}
	if _, err := os.Stat(filepath.Join(out, "data", "n1")); err != nil {
		t.Errorf("the data is not there to be looked at: %v", err)
	}
}

// TestStaleReadsOfIsolatedLeaderAreCaught injects a bug: a leader answers reads without a majority.
// The trial must find it with a leader that does not notice that it is isolated. A client stands
// still once it has sent this leader a write, so there must be many.
func TestStaleReadsOfIsolatedLeaderAreCaught(t *testing.T) {
	code, l, _ := runTrial(t, "--through", "nodes", "--time", "30s", "--clients", "300", "--rate", "600", "--nemesis",
		"mix-lease-cut", "--kvorum", buildWithBug(t, "read-without-round"))
	f := l.Nemeses["mix-lease-cut"]
	if code != exitViolation || l.Verdict != "violation" || len(findingsBesides(l.Findings)) > 0 || f.Fired == 0 ||
		f.Fired != f.Proved {
		t.Errorf("code %d, %s; findings %v; mix-lease-cut %+v", code, l.Verdict, l.Findings, f)
	}
}

// TestCommitWithoutQuorumIsCaughtInTime injects a bug after which nodes say that they are ready,
// but answer no reads.
func TestCommitWithoutQuorumIsCaughtInTime(t *testing.T) {
	program := buildWithBug(t, "raft-commit-by-minority")
	start := time.Now()
	code, l, _ := runTrialWith(t, "--nemesis", "kill,pause,partition", "--through", "nodes", "--time", "60s",
		"--seed", "9001", "--kvorum", program)
	if took := time.Since(start); code != exitViolation || took > 3*time.Minute {
		t.Errorf("code %d, %s after %s", code, l.Verdict, took)
	}
}

// findingsBesides returns the findings that are not about reads. The mutants only affect
// reads, also those of whole lists at the end, and of applications that check themselves.
func findingsBesides(findings []string) []string {
	return slices.DeleteFunc(slices.Clone(findings), func(f string) bool {
		return strings.HasPrefix(f, "bounded reads: ") || strings.HasPrefix(f, "stale reads: ") ||
			strings.HasPrefix(f, "list ") || strings.HasPrefix(f, "applications: ") || strings.HasPrefix(f, "set: ")
	})
}

// buildWithBug builds the program with a mutant.
func buildWithBug(t *testing.T, name string) string {
	t.Helper()
	root, err := testrun.Root()
	if err != nil {
		t.Fatal(err)
	}
	list, err := mutants.Read(root + "/" + mutants.Directory)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range list {
		if m.Name != name {
			continue
		}
		ready, err := patch.Prepare(t.Context(), root, t.TempDir(), []byte(m.Patch))
		if err != nil {
			t.Fatal(err)
		}
		program := filepath.Join(t.TempDir(), "kvorum")
		sources := wasm.Config{Root: root, Work: t.TempDir(), Patches: ready.Patches, Overlay: ready.Overlay}
		if err := wasm.Native(t.Context(), sources, root, nil, "build", "-o", program, "./cmd/kvorum"); err != nil {
			t.Fatal(err)
		}
		return program
	}
	t.Fatalf("no mutant %s", name)
	return ""
}

//go:build integration && nightly

// These tests find bugs that only show if certain requests are in progress when a leader dies. That
// depends on luck, especially on a busy host. So they try several seeds.

package command

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// holdAndKill returns flags for mix-hold-kill. With them many writes are in progress, a leader
// stays leader while its followers are paused, even on a busy host, and a new leader is
// elected before the clients time out.
func holdAndKill(more ...string) []string {
	return append([]string{
		"--nemesis",
		"mix-hold-kill",
		"--clients",
		"60",
		"--rate",
		"600",
		"--time",
		"25s",
		"--serve-flag=--heartbeat-timeout=600ms",
		"--serve-flag=--election-timeout=600ms",
		"--serve-flag=--leader-lease-timeout=600ms",
	}, more...)
}

// TestRepeatedWritesOfRouterAreCaught injects a bug in nodes: they forward a write again if the
// leader dies during the first attempt. Both attempts can be executed, and the trial must find
// that. Plain kills of leaders cause too few such writes.
func TestRepeatedWritesOfRouterAreCaught(t *testing.T) {
	wantViolation(t, holdAndKill("--through", "nodes", "--kvorum", buildWithBug(t, "outcome-router-sends-again"))...)
}

// TestRepeatedWritesOfHAProxyAreCaught uses a correct program, but configures HAProxy to repeat
// writes that it has already sent.
func TestRepeatedWritesOfHAProxyAreCaught(t *testing.T) {
	wantViolation(t, holdAndKill("--through", "haproxy", "--haproxy", haproxyThatRepeatsWrites(t))...)
}

const (
	// Number of seeds to try. The seed does not determine which requests are in progress when a
	// leader dies, so a run can miss the bug.
	seeds = 3
	// othersNeed is the time that the tests after this one need. Another seed is only tried if more
	// than that is left of go test's time limit.
	othersNeed = 5 * time.Minute
)

// wantViolation runs trials with different seeds until one finds the bug.
func wantViolation(t *testing.T, args ...string) {
	t.Helper()
	for seed := 1; seed <= seeds; seed++ {
		code, l, _ := runTrialWith(t, append(args, "--seed", strconv.Itoa(seed))...)
		f := l.Nemeses["mix-hold-kill"]
		if code == exitViolation && l.Verdict == "violation" && f.Fired > 0 && f.Fired == f.Proved &&
			l.Caught.Seconds > 0 && l.Caught.By != "" {
			return
		}
		t.Logf("seed %d: code %d, %s, mix-hold-kill %+v, caught %+v", seed, code, l.Verdict, f, l.Caught)
		if deadline, limited := t.Deadline(); limited && time.Until(deadline) < othersNeed {
			t.Fatalf("not caught with %d of %d seeds; no time for more", seed, seeds)
		}
	}
	t.Errorf("not caught with any of %d seeds", seeds)
}

// haproxyThatRepeatsWrites returns a directory with an HAProxy configuration that contains this
// bug.
func haproxyThatRepeatsWrites(t *testing.T) (directory string) {
	t.Helper()
	root, err := testrun.Root()
	if err != nil {
		t.Fatal(err)
	}
	directory = t.TempDir()
	if err := os.CopyFS(directory, os.DirFS(filepath.Join(root, "haproxy"))); err != nil {
		t.Fatal(err)
	}
	if err := cluster.MakeHAProxyRepeatWrites(directory); err != nil {
		t.Fatal(err)
	}
	return directory
}

package kvsim

import (
	"bytes"
	"strings"
	"testing"
)

// resultOf runs a command line.
func resultOf(t *testing.T, name string, args []string) (code int, out, err string) {
	var stdout, stderr bytes.Buffer
	p := &program{t.Context(), name, nil, &stdout, &stderr}
	code = p.run(args)
	return code, stdout.String(), stderr.String()
}

// TestWrongUsageExitsWith2: wrong usage gives exit code 2 and a hint before anything is built.
func TestWrongUsageExitsWith2(t *testing.T) {
	for _, c := range []struct {
		args, want string
	}{
		{"run", "--seed"},
		{"run --seed 1 --duration 1s", "5s"},
		{"run --seed 1 --faults nonsense", "the command faults"},
		{"run --seed 1 --nodes 0", "at least 1"},
		{"campaign --seeds 9-1", "1-200"},
		{"campaign --seeds +0", "+200"},
		{"campaign --seeds +1 --record --patch x", "--record cannot"},
		{"campaign --seeds x", "1-200"},
		{"replay /does/not/exist", "no such file"},
		{"shrink /does/not/exist", "no such file"},
		{"hunt --patch /does/not/exist --seeds 1", "no such file"},
		{"hunt --patch ../mutants/store-wrong-slot.patch --seeds 1 --without replays", "kvsim oracles"},
		{"mutants --only no-such-name", "no such mutant"},
		{"nonsense", "unexpected argument"},
	} {
		code, _, err := resultOf(t, "kvsim", strings.Fields(c.args))
		if code != exitUsage || !strings.Contains(err, c.want) {
			t.Errorf("kvsim %s: code %d, want %d and %q:\n%s", c.args, code, exitUsage, c.want, err)
		}
	}
}

func TestFaultsOraclesAndProbesAreListed(t *testing.T) {
	for command, want := range map[string]string{
		"faults":  "power-cluster",
		"oracles": "raft-vote-twice",
		"probes":  "InstallSnapshot sent",
		"--help":  "Exit codes",
	} {
		if code, out, err := resultOf(t, "kvsim", []string{command}); code != exitGood || !strings.Contains(out, want) {
			t.Errorf("kvsim %s: code %d, %q is not in\n%s%s", command, code, want, out, err)
		}
	}
}

// TestHintsNameTheCommandAsTyped: hints contain the command as the user typed it, not the temporary
// path that "go run" uses.
func TestHintsNameTheCommandAsTyped(t *testing.T) {
	for path, want := range map[string]string{
		"kvsim":                           "kvsim",
		"bin/kvsim":                       "bin/kvsim",
		"/tmp/go-build123/b001/exe/kvsim": "go run ./cmd/kvsim",
		"/cache/1c/" + strings.Repeat("1c", 32) + "-d/kvsim": "go run ./cmd/kvsim",
	} {
		if got := startedAs(path); got != want {
			t.Errorf("%s: %q, want %q", path, got, want)
		}
	}
	if _, out, _ := resultOf(t, "bin/kvsim", []string{"--help"}); !strings.Contains(out, "bin/kvsim run --seed 42") {
		t.Errorf("the help names another program:\n%s", out)
	}
}

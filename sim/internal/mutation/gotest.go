package mutation

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"

	"github.com/kvorum/kvorum/internal/testkit/patch"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/lab"
)

// testTimeout ends a test that waits for ever because of a mutant, which counts as its failure.
const testTimeout = "90s"

// confirmFailure repeats a failed test once, because a test in real time can fail by chance.
func confirmFailure(test func() (run, error)) (run, error) {
	if r, err := test(); err != nil || r.Verdict != sim.Failed {
		return r, err
	}
	return test()
}

// test runs a Go test in each package that has one of this name, until it fails.
func (a *Analysis) test(ctx context.Context, l *lab.Lab, t trial) (run, error) {
	r := run{Verdict: sim.Good}
	for _, directory := range a.tests[t.KilledBy] {
		program, err := l.Tests(ctx, directory)
		if err != nil {
			return r, err
		}
		cmd := exec.CommandContext(ctx, program, "-test.v", "-test.failfast", "-test.timeout="+testTimeout, "-test.run=^"+t.KilledBy+"$")
		// The test would otherwise leave a file in the checkout, and take long to shrink its input.
		cmd.Dir, cmd.Env = directory, append(os.Environ(), patch.Switch(t.Mutant), "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=1ms")
		out, err := cmd.CombinedOutput()
		if !bytes.Contains(out, []byte("=== RUN")) || !cmd.ProcessState.Exited() {
			return r, fmt.Errorf("%s has not run to its end: %v\n%s", t.KilledBy, err, out)
		}
		r.CPU += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		if err != nil {
			r.Verdict, r.Detail = sim.Failed, string(out[max(0, len(out)-1000):])
			break
		}
	}
	return r, nil
}

package mutation

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/patch"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/mutants"
	"github.com/kvorum/kvorum/sim/results"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Config configures an Analysis.
type Config struct {
	Lab     lab.Config       // Build.Root and Build.Say are needed
	Mutants []mutants.Mutant // all mutants to build
	Limits
	Defaults schedule.Defaults
	Flags    string // the command line flags from which Defaults was derived
}

// Analysis holds the builds and the runs so far. It is safe for concurrent use.
type Analysis struct {
	config   Config
	journal  *journal
	combined *lab.Lab
	// separate has, by name, a function that builds the lab of each mutant that is not in combined.
	// plain builds the unpatched lab with which those mutants are compared.
	separate map[string]func() (*lab.Lab, error)
	plain    func() (*lab.Lab, error)
	tests    map[string][]string // see mutants.Tests

	mu     sync.Mutex
	opened []*lab.Lab // guarded by mu
}

// New builds all mutants. Canceling ctx also interrupts later runs. The caller must close the
// analysis.
func New(ctx context.Context, c Config) (*Analysis, error) {
	cache, err1 := os.UserCacheDir()
	tests, err2 := mutants.Tests(c.Lab.Build.Root)
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	combined, leftOut, err := lab.NewCombined(ctx, c.Lab, c.Mutants)
	if err != nil {
		return nil, err
	}
	a := &Analysis{
		config:   c,
		combined: combined,
		tests:    tests,
		opened:   []*lab.Lab{combined},
		separate: map[string]func() (*lab.Lab, error){},
	}
	a.plain = a.whenNeeded(func() (*lab.Lab, error) { return lab.New(ctx, c.Lab) })
	identity := combined.Identity() + c.Flags
	for _, m := range c.Mutants {
		if leftOut[m.Name] != nil {
			c.Lab.Build.Say("%s needs a build of its own: %v", m.Name, leftOut[m.Name])
			a.separate[m.Name] = a.whenNeeded(func() (*lab.Lab, error) {
				return lab.NewPatched(ctx, c.Lab, []byte(m.Patch))
			})
			identity += m.Name + m.Patch
		}
	}
	file := filepath.Join(cache, "kvorum", "mutants", fmt.Sprintf("%.8x.jsonl", sha256.Sum256([]byte(identity))))
	c.Lab.Build.Say("each run is saved in %s", file)
	if a.journal, err = openJournal(file, func(t trial) (run, error) { return a.execute(ctx, t) }); err != nil {
		return nil, errors.Join(err, a.Close())
	}
	return a, nil
}

func (a *Analysis) whenNeeded(open func() (*lab.Lab, error)) func() (*lab.Lab, error) {
	return sync.OnceValues(func() (*lab.Lab, error) {
		l, err := open()
		if err == nil {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.opened = append(a.opened, l)
		}
		return l, err
	})
}

// Close frees the builds. No call of Try may be in progress.
func (a *Analysis) Close() (err error) {
	for _, l := range a.opened {
		err = errors.Join(err, l.Close())
	}
	return err
}

// Try tries to kill mutant m with seeds. If m survives them, Try runs the test or schedule that the
// "killed-by" line of its patch names. The result's Origin is not set. If Try returns an error, the
// result holds what was known before the error.
func (a *Analysis) Try(m mutants.Mutant) (results.Mutant, error) {
	result, err := a.config.search(a.journal, m.Name)
	if err != nil || result.Status() != results.Survived {
		return result, err
	}
	isKilled, err := a.headerKills(m)
	if isKilled {
		result.KilledBy = m.KilledBy
	} else if err == nil && m.KilledBy != "" {
		a.config.Lab.Build.Say("%s is not killed by %s, although its header says so", m.Name, m.KilledBy)
	}
	return result, err
}

// TryHeaderFirst is like Try, but first runs the test or schedule that the "killed-by" line of the
// patch names, and runs no seeds if that kills the mutant. It is meant for mutants that are known
// to survive the seeds, and would otherwise use up their whole budget.
func (a *Analysis) TryHeaderFirst(m mutants.Mutant) (results.Mutant, error) {
	switch isKilled, err := a.headerKills(m); {
	case err != nil:
		return results.Mutant{}, err
	case isKilled:
		return results.Mutant{Name: m.Name, KilledBy: m.KilledBy}, nil
	}
	return a.Try(m)
}

// headerKills reports whether the test or schedule in the mutant's "killed-by" line fails with the
// mutant and passes without it.
func (a *Analysis) headerKills(m mutants.Mutant) (bool, error) {
	if m.KilledBy == "" {
		return false, nil
	}
	baseline, err := a.journal.get(trial{KilledBy: m.KilledBy})
	if err != nil || !lab.Passes(&sim.Result{Verdict: baseline.Verdict}) {
		return false, err
	}
	r, err := a.journal.get(trial{Mutant: m.Name, KilledBy: m.KilledBy})
	return r.Verdict == sim.Failed, err
}

// FailedBaselines names the seeds, tests and schedules that have failed without a mutant, which
// shows a real bug. It includes the seeds of earlier analyses of the same build, and is never nil.
func (a *Analysis) FailedBaselines() []string { return a.journal.failedBaselines() }

// execute runs one trial. It returns an error if the run was interrupted, because its result is
// then meaningless.
func (a *Analysis) execute(ctx context.Context, t trial) (r run, err error) {
	l := a.combined
	if open := a.separate[t.Mutant]; open != nil {
		if l, err = open(); err != nil {
			return r, err
		}
	}
	switch {
	case t.KilledBy == "":
		r, err = a.simulate(ctx, l, t, lab.Draw(t.Seed, a.config.Defaults))
	case a.tests[t.KilledBy] != nil:
		r, err = confirmFailure(func() (run, error) { return a.test(ctx, l, t) })
	default:
		var s *schedule.Schedule
		if s, err = lab.ReadSchedule(filepath.Join(a.config.Lab.Build.Root, t.KilledBy)); err == nil {
			r, err = a.simulate(ctx, l, t, s)
		}
	}
	if err = cmp.Or(ctx.Err(), err); err == nil && t.Mutant == "" && r.Verdict != sim.Good {
		a.config.Lab.Build.Say("%s is %s without a mutant: %s %.300s", t.input(), r.Verdict, r.Oracle, r.Detail)
	}
	return r, err
}

// A run with a mutant may use slowdown times the CPU time of its baseline, plus extraCPU. The extra
// time is needed because liveness oracles fail only after a long wait.
const (
	slowdown = 4
	extraCPU = 30 * time.Second
)

func (a *Analysis) simulate(ctx context.Context, l *lab.Lab, t trial, s *schedule.Schedule) (run, error) {
	task := lab.Task{Schedule: s, Env: []string{patch.Switch(t.Mutant)}, FirstFailure: true}
	if baseline, _ := a.journal.peek(trial{Seed: t.Seed, KilledBy: t.KilledBy}); t.Mutant != "" {
		task.CPULimit = slowdown*baseline.CPU + extraCPU
	}
	outcome, err := l.Do(ctx, task)
	r := run{Verdict: outcome.Result.Verdict, Detail: outcome.Result.Reason(), CPU: outcome.CPU}
	for _, m := range a.config.Mutants {
		if t.Mutant == "" &&
			(a.separate[m.Name] != nil || slices.Contains(outcome.Counters[patch.Counter(m.Name)], 1)) {
			r.Reached = append(r.Reached, m.Name)
		}
	}
	if r.Verdict != sim.Failed {
		return r, err
	}
	r.Oracle, r.Detail = outcome.Result.Failures[0].Oracle, outcome.Result.Failures[0].Detail
	if t.Mutant == "" {
		a.keepFiles(ctx, task)
	}
	if l == a.combined {
		return r, err
	}
	plain, err := a.plain()
	if err != nil {
		return r, err
	}
	if without := plain.Run(ctx, s, cluster.Options{}); !lab.Passes(without) {
		r.Verdict, r.PlainFails = sim.Undecided, without.Verdict == sim.Failed
	}
	return r, nil
}

// keepFiles repeats a failed baseline run in order to write its log and reports. "kvsim run" cannot
// reproduce that run, because the same seed gives a different run in a build without the mutants.
func (a *Analysis) keepFiles(ctx context.Context, task lab.Task) {
	name := fmt.Sprintf("kvsim-baseline-%d", task.Schedule.Seed)
	task.Directory, task.FirstFailure = filepath.Join(a.config.Lab.Build.Root, name), false
	if _, err := a.combined.Do(ctx, task); err != nil {
		a.config.Lab.Build.Say("the files of a failed run cannot be written: %v", err)
		return
	}
	a.config.Lab.Build.Say("the files of a run that failed without a mutant are in %s", task.Directory)
}

// testTimeout ends a test that hangs because of a mutant. The timeout counts as a failure of the
// test.
const testTimeout = "90s"

// confirmFailure repeats a failed test once, because a test in real time can fail by chance.
func confirmFailure(test func() (run, error)) (run, error) {
	if r, err := test(); err != nil || r.Verdict != sim.Failed {
		return r, err
	}
	return test()
}

// test runs the Go test t.KilledBy in each package that has a test of that name. It stops at the
// first failure.
func (a *Analysis) test(ctx context.Context, l *lab.Lab, t trial) (run, error) {
	r := run{Verdict: sim.Good}
	for _, directory := range a.tests[t.KilledBy] {
		program, err := l.Tests(ctx, directory)
		if err != nil {
			return r, err
		}
		cmd := exec.CommandContext(ctx, program, "-test.v", "-test.failfast", "-test.timeout="+testTimeout,
			"-test.run=^"+t.KilledBy+"$")
		// Without the RAPID variables, a failing property test would leave a file in the checkout
		// and spend a long time shrinking its input.
		cmd.Dir = directory
		cmd.Env = append(os.Environ(), patch.Switch(t.Mutant), "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=1ms")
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

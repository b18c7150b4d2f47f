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
	"strings"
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
	Workers  int // number of runs at the same time
	Defaults schedule.Defaults
	Flags    string // the command line flags from which Defaults was derived
}

// Analysis holds the builds and the runs so far. It is safe for concurrent use.
type Analysis struct {
	config   Config
	journal  *journal
	workers  chan struct{} // holds a token for each run in progress
	combined *lab.Combined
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
	combined, err := lab.NewCombined(ctx, c.Lab, c.Mutants)
	if err != nil {
		return nil, err
	}
	a := &Analysis{
		config:   c,
		workers:  make(chan struct{}, c.Workers),
		combined: combined,
		tests:    tests,
		opened:   []*lab.Lab{combined.Lab},
		separate: map[string]func() (*lab.Lab, error){},
	}
	a.plain = a.whenNeeded(func() (*lab.Lab, error) { return lab.New(ctx, c.Lab) })
	identity := combined.Identity() + c.Flags
	for _, m := range c.Mutants {
		if combined.LeftOut[m.Name] != nil {
			c.Lab.Build.Say("%s needs a build of its own: %v", m.Name, combined.LeftOut[m.Name])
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

// patience is the factor for the budget of a mutant that a seed of the simulator has killed before,
// and that no directed test kills. Such a mutant can survive the ordinary budget by chance.
const patience = 4

// Try tries to kill the mutants with seeds and random tests. If a mutant survives them, Try runs
// the test or schedule that the "killed-by" line of its patch names. earlier has the recorded
// results, by name. Try calls done with the result of each mutant, without Origin, from several
// goroutines.
func (a *Analysis) Try(list []mutants.Mutant, earlier map[string]results.Mutant, done func(results.Mutant)) error {
	var candidates []*candidate
	byName := map[string]mutants.Mutant{}
	for _, m := range list {
		c := &candidate{
			Mutant:     results.Mutant{Name: m.Name},
			earlier:    earlier[m.Name],
			functions:  a.combined.Functions(m.Name),
			isSeparate: a.separate[m.Name] != nil,
			budget:     a.config.Budget,
		}
		if c.earlier.Flags != a.config.Flags { // with other flags, a seed has other faults
			c.earlier = results.Mutant{}
		}
		if m.KilledBy == "" && c.earlier.IsKilledByRandomInput() && c.earlier.RandomTest == "" {
			c.budget *= patience
		}
		candidates, byName[m.Name] = append(candidates, c), m
	}
	var survivors []*candidate
	err := a.config.search(a.journal, candidates, func(c *candidate) {
		if c.IsKilledByRandomInput() {
			done(c.Mutant)
		} else {
			survivors = append(survivors, c)
		}
	})
	if err != nil {
		return err
	}
	return inParallel(survivors, func(c *candidate) error {
		if err := a.tryKnownKiller(c, byName[c.Name]); err != nil {
			return fmt.Errorf("%s: %w", c.Name, err)
		}
		done(c.Mutant)
		return nil
	})
}

// tryKnownKiller runs the test or schedule that the mutant's header names, or else the random test
// that has killed the mutant before, and updates the result.
func (a *Analysis) tryKnownKiller(c *candidate, m mutants.Mutant) error {
	killer := cmp.Or(m.KilledBy, c.earlier.RandomTest)
	if slices.Contains(a.config.RandomTests, killer) && !c.isSeparate {
		return a.config.focus(a.journal, c, killer)
	}
	isKilled, err := a.headerKills(m)
	if isKilled {
		c.KilledBy = m.KilledBy
	} else if err == nil && m.KilledBy != "" {
		a.config.Lab.Build.Say("%s is not killed by %s, although its header says so", m.Name, m.KilledBy)
	}
	return err
}

// headerKills reports whether the test or schedule in the mutant's "killed-by" line fails with the
// mutant and passes without it.
func (a *Analysis) headerKills(m mutants.Mutant) (bool, error) {
	if m.KilledBy == "" {
		return false, nil
	}
	baseline, err := a.journal.get(trial{input: input{KilledBy: m.KilledBy}})
	if err != nil || !lab.Passes(&sim.Result{Verdict: baseline.Verdict}) {
		return false, err
	}
	r, err := a.journal.get(trial{input{KilledBy: m.KilledBy}, m.Name})
	return r.Verdict == sim.Failed, err
}

// FailedBaselines names the seeds, tests and schedules that have failed without a mutant, which
// shows a real bug. It includes the seeds of earlier analyses of the same build, and is never nil.
func (a *Analysis) FailedBaselines() []string { return a.journal.failedBaselines() }

// execute runs one trial. It returns an error if the run was interrupted, because its result is
// then meaningless.
func (a *Analysis) execute(ctx context.Context, t trial) (r run, err error) {
	a.workers <- struct{}{}
	defer func() { <-a.workers }()
	if err := ctx.Err(); err != nil {
		return r, err
	}
	l := a.combined.Lab
	if open := a.separate[t.Mutants]; open != nil {
		if l, err = open(); err != nil {
			return r, err
		}
	}
	switch {
	case t.isSeed():
		r, err = a.simulate(ctx, l, t, lab.Draw(t.Seed, a.config.Defaults))
	case t.RandomTest != "":
		r, err = a.test(ctx, l, t)
		if r.hasTimedOut && len(strings.Fields(t.Mutants)) == 1 { // a busy machine must not count as a kill
			r, err = a.test(ctx, l, t)
		}
	case a.tests[t.KilledBy] != nil:
		r, err = confirmFailure(func() (run, error) { return a.test(ctx, l, t) })
	default:
		var s *schedule.Schedule
		if s, err = lab.ReadSchedule(filepath.Join(a.config.Lab.Build.Root, t.KilledBy)); err == nil {
			r, err = a.simulate(ctx, l, t, s)
		}
	}
	if err = cmp.Or(ctx.Err(), err); err == nil && t.Mutants == "" && r.Verdict != sim.Good {
		a.config.Lab.Build.Say("%s is %s without a mutant: %s %.300s", t.input, r.Verdict, r.Oracle, r.Detail)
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
	task := lab.Task{Schedule: s, Env: []string{t.switchOfMutants()}, FirstFailure: true}
	if baseline := a.journal.peek(trial{input: t.input}); t.Mutants != "" {
		task.CPULimit = slowdown*baseline.CPU + extraCPU
	}
	outcome, err := l.Do(ctx, task)
	r := run{Verdict: outcome.Result.Verdict, Detail: outcome.Result.Reason(), CPU: outcome.CPU}
	for _, m := range a.config.Mutants {
		if t.Mutants == "" && slices.Contains(outcome.Counters[patch.Counter(m.Name)], 1) {
			r.Reached = append(r.Reached, m.Name)
		}
	}
	if r.Verdict != sim.Failed {
		return r, err
	}
	r.Oracle, r.Detail = outcome.Result.Failures[0].Oracle, outcome.Result.Failures[0].Detail
	if t.Mutants == "" {
		a.keepFiles(ctx, task)
	}
	if l == a.combined.Lab {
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

// testTimeout returns the time after which a test counts as failed, because a mutant has made it
// hang. The limit is real time, so it leaves room for a busy machine.
func (a *Analysis) testTimeout(t trial) time.Duration {
	baseline := a.journal.peek(trial{input: t.input})
	switch {
	case t.Mutants == "":
		return 10 * time.Minute
	case t.RandomTest != "": // random tests run in virtual time, so they never wait
		return 15*time.Second + slowdown*baseline.CPU
	}
	return 90*time.Second + slowdown*baseline.CPU
}

// confirmFailure repeats a failed test once, because a test in real time can fail by chance.
func confirmFailure(test func() (run, error)) (run, error) {
	if r, err := test(); err != nil || r.Verdict != sim.Failed {
		return r, err
	}
	return test()
}

// test runs the Go test of the trial in each package that has a test of that name. It stops at the
// first failure.
func (a *Analysis) test(ctx context.Context, l *lab.Lab, t trial) (run, error) {
	r, name := run{Verdict: sim.Good}, cmp.Or(t.RandomTest, t.KilledBy)
	for _, directory := range a.tests[name] {
		program, err := l.Tests(ctx, directory)
		if err != nil {
			return r, err
		}
		cmd := exec.CommandContext(ctx, program, "-test.v", "-test.failfast",
			"-test.timeout="+a.testTimeout(t).String(), "-test.run=^"+name+"$")
		// Without the first two RAPID variables, a failing property test would leave a file in the
		// checkout and spend a long time shrinking its input. The seed 0 means a random seed.
		cmd.Dir = directory
		cmd.Env = append(os.Environ(), t.switchOfMutants(), "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=1ms",
			fmt.Sprint("RAPID_SEED=", rapidSeedDistance*t.Seed))
		out, err := cmd.CombinedOutput()
		if !bytes.Contains(out, []byte("=== RUN")) || !cmd.ProcessState.Exited() {
			return r, fmt.Errorf("%s has not run to its end: %v\n%.2000s", name, err, out)
		}
		r.CPU += cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
		if err != nil {
			r.Verdict, r.Detail = sim.Failed, string(out[:min(len(out), 2000)])
			r.hasTimedOut = bytes.Contains(out, []byte("panic: test timed out"))
			break
		}
	}
	return r, nil
}

// rapidSeedDistance keeps the seeds of a random test apart, because rapid derives the seeds of
// further scenarios by adding small numbers.
const rapidSeedDistance = 1_000_000

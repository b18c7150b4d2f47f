package mutation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/patch"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/results"
)

// input is something that can fail because of a mutant. With only Seed set, it is a seed of the
// simulator.
type input struct {
	Seed       uint64 `json:"seed,omitempty"`
	RandomTest string `json:"random_test,omitempty"` // the test that gets Seed
	// KilledBy is a directed test or a schedule, as in the header of a patch. It needs no Seed.
	KilledBy string `json:"killed_by,omitempty"`
}

func (in input) String() string {
	return cmp.Or(in.KilledBy, strings.TrimSpace(fmt.Sprint(in.RandomTest, " seed ", in.Seed)))
}

// isSeed reports whether the input is a seed of the simulator.
func (in input) isSeed() bool { return in.RandomTest == "" && in.KilledBy == "" }

// trial says what to run.
type trial struct {
	input
	Mutants string `json:"mutants,omitempty"` // the active mutants, separated by spaces; "": the baseline
}

// switchOfMutants returns the environment variable that activates the trial's mutants.
func (t trial) switchOfMutants() string { return patch.Switch(strings.Fields(t.Mutants)...) }

// run is a trial and its result.
type run struct {
	trial
	Verdict sim.Verdict   `json:"verdict"`
	Oracle  string        `json:"oracle,omitempty"` // the oracle that failed first
	Detail  string        `json:"detail,omitempty"` // why the verdict is not good
	CPU     time.Duration `json:"cpu_nanoseconds"`
	Reached []string      `json:"reached,omitempty"` // baselines only: the mutants whose changes the run reached
	// PlainFails is set if a mutant has its own build, and the build without patches fails too.
	PlainFails bool `json:"plain_fails,omitempty"`

	hasTimedOut bool // a Go test has failed by exceeding its time limit
}

// journal runs each trial only once, and saves the runs in a file. When it is opened, it reloads
// only the runs of the simulator's seeds, because tests and schedules can change while the build
// stays the same. It is safe for concurrent use.
type journal struct {
	file    string
	execute func(trial) (run, error)

	mu    sync.Mutex
	begun map[trial]func() (run, error) // guarded by mu
	ended map[trial]run                 // guarded by mu
}

func openJournal(file string, execute func(trial) (run, error)) (*journal, error) {
	j := &journal{file: file, execute: execute, begun: map[trial]func() (run, error){}, ended: map[trial]run{}}
	runs, err := results.ReadLines[run](file)
	for _, r := range runs {
		if r.isSeed() {
			j.ended[r.trial] = r
		}
	}
	return j, err
}

// peek returns the result of a trial without running it. The verdict is "" if the trial has not
// ended.
func (j *journal) peek(t trial) run {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.ended[t]
}

// get returns the result of a trial, and runs the trial if necessary. If another goroutine is
// running the same trial, get waits for its result.
func (j *journal) get(t trial) (run, error) {
	if r := j.peek(t); r.Verdict != "" {
		return r, nil
	}
	j.mu.Lock()
	if j.begun[t] == nil {
		j.begun[t] = sync.OnceValues(func() (run, error) { return j.add(t) })
	}
	once := j.begun[t]
	j.mu.Unlock()
	return once()
}

func (j *journal) add(t trial) (run, error) {
	r, err := j.execute(t)
	if err != nil {
		return r, err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	r.trial = t
	j.ended[t] = r
	return r, results.AppendLine(j.file, r)
}

// failedBaselines lists the seeds, tests and schedules that failed without a mutant. The result is
// sorted and never nil.
func (j *journal) failedBaselines() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	list := []string{}
	for t, r := range j.ended {
		if (t.Mutants == "" && r.Verdict == sim.Failed) || r.PlainFails {
			list = append(list, t.String())
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

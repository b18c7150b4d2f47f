package lab

import (
	"context"
	"time"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Task is one run and the files to write about it. It is plain data, so that another process can do
// it.
type Task struct {
	Schedule      *schedule.Schedule
	Until         string   // see cluster.Options
	Without, Find []string // see cluster.Options
	Env           []string // NAME=value, for the simulated programs and a patched simulator

	Viewer string // file for the trace viewer; "": none
	Folder string // directory for all files of the run; "": none
	Patch  *Patch // to name in these files

	// Only for a patched lab:
	CPULimit     time.Duration // then the run ends as undecided; 0: no limit
	FirstFailure bool          // of a failed run, only the first failure is needed

	// Progress, if set, gets the simulated time about once in each simulated second.
	Progress func(time.Duration) `json:"-"`
}

// Outcome is the result of a Task. From a patched lab, Result has only its fields with JSON names.
type Outcome struct {
	Result   *sim.Result
	Counters vm.Counters
	CPU      time.Duration // measured only by a patched lab
	// Crash says how a patched simulator has ended before the end of the task; "": it has not. The
	// verdict is then undecided, unless an oracle had failed before.
	Crash string
}

// Do does a task. It returns an error only if a file cannot be written. There always is a result.
func (l *Lab) Do(ctx context.Context, t Task) (Outcome, error) {
	if l.worker == nil {
		return l.doHere(ctx, t, nil)
	}
	outcome, err := l.worker.do(ctx, t)
	l.count(outcome.Counters)
	return outcome, err
}

// result does a task that writes no file.
func (l *Lab) result(ctx context.Context, t Task) *sim.Result {
	outcome, _ := l.Do(ctx, t)
	return outcome.Result
}

func (l *Lab) doHere(ctx context.Context, t Task, failed func(cluster.Failure)) (outcome Outcome, err error) {
	options := cluster.Options{Until: t.Until, Without: t.Without, Find: t.Find, Progress: t.Progress, Failed: failed}
	var folder *Folder
	if t.Folder != "" {
		if folder, err = NewFolder(t.Folder, t.Schedule); err != nil {
			return Outcome{Result: emptyResult(t.Schedule)}, err
		}
		options.Log = folder.Log()
	}
	outcome.Result, outcome.Counters = l.simulate(ctx, t.Schedule, options, t.Env)
	if folder != nil {
		err = folder.Finish(t.Schedule, NewRecord(outcome.Result, t.Patch))
	}
	if err == nil && t.Viewer != "" {
		err = outcome.Result.Viewer.WriteFile(t.Viewer)
	}
	return outcome, err
}

// emptyResult is that of a run that has not ended.
func emptyResult(s *schedule.Schedule) *sim.Result {
	return &sim.Result{Seed: s.Seed, Verdict: sim.Undecided, Outcomes: map[lin.Outcome]int{}, Fired: map[string]int{}, Reached: map[string]int{}}
}

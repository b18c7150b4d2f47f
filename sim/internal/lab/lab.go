package lab

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/internal/coverage"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/vm"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Lab holds the compiled programs. It is safe for concurrent use.
type Lab struct {
	// An unpatched lab has engine and programs. A patched lab has a worker instead.
	engine   vm.Engine
	programs *cluster.Programs
	worker   *worker
	sources  build.Config // of a patched lab
	tests    sync.Map     // by directory, a func() error that builds its tests once
	blocks   map[string][]coverage.Block

	mu       sync.Mutex
	counters vm.Counters // of all runs; guarded by mu
}

// NewEngine creates an engine that runs the VMs.
type NewEngine func(context.Context, vm.Options) (vm.Engine, error)

// Config configures a lab. Only Build.Root is required.
type Config struct {
	Build       build.Config
	Interpreter bool      // slow; to test wazero's compiler
	Engine      NewEngine // nil: wazero
}

// New builds and compiles the programs, or takes them from the caches. The caller must close the
// lab.
func New(ctx context.Context, c Config) (*Lab, error) {
	built, err := build.All(ctx, c.Build)
	if err != nil {
		return nil, err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, fmt.Errorf("no cache directory: %w", err)
	}
	defer c.Build.While(compiling)()
	return load(ctx, c.Engine, vm.Options{
		Interpreter: c.Interpreter,
		Cache:       filepath.Join(cache, "kvorum", "machines"),
	}, built)
}

const compiling = "compiling the programs to VM code (a minute, unless they are in the cache)"

func load(ctx context.Context, newEngine NewEngine, options vm.Options, built build.Programs) (*Lab, error) {
	if newEngine == nil || options.Interpreter {
		newEngine = vm.NewWazero
	}
	engine, err := newEngine(ctx, options)
	if err != nil {
		return nil, err
	}
	programs, err := cluster.Load(ctx, engine, built)
	if err != nil {
		return nil, err
	}
	return &Lab{engine: engine, programs: programs, blocks: built.Blocks, counters: vm.Counters{}}, nil
}

// Close frees the programs.
func (l *Lab) Close() error {
	if l.worker != nil {
		return l.worker.directory.Close()
	}
	return l.engine.Close(context.Background())
}

// Run runs one simulation in this process. It cannot be used with a patched lab; use Do instead.
func (l *Lab) Run(ctx context.Context, s *schedule.Schedule, o cluster.Options) *sim.Result {
	r, _ := l.simulate(ctx, s, o, nil)
	return r
}

func (l *Lab) simulate(
	ctx context.Context, s *schedule.Schedule, o cluster.Options, env []string,
) (*sim.Result, vm.Counters) {
	counters, programs := vm.Counters{}, *l.programs
	programs.Node, programs.Client = observed{programs.Node, env, counters}, observed{programs.Client, env, counters}
	o.Programs = &programs
	defer l.count(counters)
	return sim.Run(ctx, s, o), counters
}

// observed wraps a program to give it additional environment variables and to collect its counters.
type observed struct {
	program  vm.Program
	env      []string
	counters vm.Counters
}

func (p observed) Run(ctx context.Context, m *vm.Machine) error {
	m.Env, m.Counters = slices.Concat(m.Env, p.env), p.counters
	return p.program.Run(ctx, m)
}

func (l *Lab) count(counters vm.Counters) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, values := range counters {
		l.counters.Add(name, values)
	}
}

// Coverage says which statements were executed in any run so far. No run may be in progress.
func (l *Lab) Coverage() coverage.Profile {
	return coverage.Profile{Blocks: l.blocks, Counters: l.counters}
}

// Draw generates the schedule of a seed. If d names no fault classes, Draw chooses among all
// classes that kvorum must tolerate, and occasionally adds a fault that kvorum must detect. If d
// is the zero value, every tenth seed has a slow or broken link instead.
func Draw(seed uint64, d schedule.Defaults) *schedule.Schedule {
	if d.Shortage {
		return faults.DrawShortage(seed, d.Classes)
	}
	if seed%10 == 9 && reflect.ValueOf(d).IsZero() {
		return faults.DrawShortage(seed, faults.LinkClasses())
	}
	if len(d.Classes) == 0 && !d.All {
		for _, c := range faults.Classes() {
			if c.Tier == faults.Tolerated && !slices.Contains(faults.GrowthClasses(), c.ID) {
				d.Classes = append(d.Classes, c.ID)
			}
		}
		d.Common, d.Creation, d.Lasting = faults.CommonClasses(), faults.CreationClasses(), faults.LastingClasses()
		d.Rare, d.Topology, d.Aimed = faults.ClassesOf(faults.Detectable), faults.DrawTopology, faults.DrawAimed
		d.Brief = faults.BriefClasses()
	}
	if d.AlwaysGrow {
		d.Topology = faults.DrawTopology
	}
	return schedule.Draw(seed, d, faults.DrawFault)
}

// Root is the directory of the Go module that contains the current directory.
func Root() (string, error) { return testrun.Root() }

// Task describes one run and the files to write about it. It is plain data, so that it can be sent
// to another process.
type Task struct {
	Schedule      *schedule.Schedule
	Until         string   // see cluster.Options
	Without, Find []string // see cluster.Options
	Env           []string // NAME=value, for the simulated programs and a patched simulator

	Viewer    string // file for the trace viewer; "": none
	Directory string // directory for all files of the run; "": none
	Patch     *Patch // the patch that these files name

	// Only for a patched lab:
	CPULimit     time.Duration // CPU time after which the run ends as undecided; 0: no limit
	FirstFailure bool          // end the run as soon as its first failure is reported

	// Progress, if set, gets the simulated time about once in each simulated second.
	Progress func(time.Duration) `json:"-"`
}

// Outcome is the result of a Task. If it comes from a patched lab, Result has only the fields that
// are encoded in JSON.
type Outcome struct {
	Result   *sim.Result
	Counters vm.Counters
	CPU      time.Duration // measured only by a patched lab
	// Crash describes how a patched simulator exited before it finished the task. It is "" if the
	// simulator finished. After a crash the verdict is undecided, unless an oracle had already
	// failed.
	Crash string
}

// Do runs a task. It returns an error only if a file cannot be written. Outcome.Result is set even
// then.
func (l *Lab) Do(ctx context.Context, t Task) (Outcome, error) {
	if l.worker == nil {
		return l.doHere(ctx, t, nil)
	}
	outcome, err := l.worker.do(ctx, t)
	l.count(outcome.Counters)
	return outcome, err
}

// result runs a task that writes no file, and returns its result.
func (l *Lab) result(ctx context.Context, t Task) *sim.Result {
	outcome, _ := l.Do(ctx, t)
	return outcome.Result
}

func (l *Lab) doHere(ctx context.Context, t Task, failed func(cluster.Failure)) (outcome Outcome, err error) {
	options := cluster.Options{Until: t.Until, Without: t.Without, Find: t.Find, Progress: t.Progress, Failed: failed}
	var directory *Directory
	if t.Directory != "" {
		if directory, err = NewDirectory(t.Directory, t.Schedule); err != nil {
			return Outcome{Result: emptyResult(t.Schedule)}, err
		}
		options.Log = directory.Log()
	}
	outcome.Result, outcome.Counters = l.simulate(ctx, t.Schedule, options, t.Env)
	if directory != nil {
		err = directory.Finish(t.Schedule, NewRecord(outcome.Result, t.Patch))
	}
	if err == nil && t.Viewer != "" {
		err = outcome.Result.Viewer.WriteFile(t.Viewer)
	}
	return outcome, err
}

// emptyResult returns the result of a run that has not finished.
func emptyResult(s *schedule.Schedule) *sim.Result {
	return &sim.Result{
		Seed:     s.Seed,
		Verdict:  sim.Undecided,
		Outcomes: map[lin.Outcome]int{},
		Fired:    map[string]int{},
		Reached:  map[string]int{},
	}
}

// Campaign says which seeds to run, and how.
type Campaign struct {
	From, To uint64
	Workers  int
	Defaults schedule.Defaults
	Without  []string // oracles that are switched off; only for Hunt
	Find     []string // texts to look for in the logs; only for Lab.Campaign
	// Done is called after each run, one call at a time. If it returns false, no further seed
	// begins, but Done is still called for those that are running.
	Done func(*schedule.Schedule, *sim.Result) bool
}

// Size is the number of seeds.
func (c Campaign) Size() int { return int(c.To - c.From + 1) }

// Campaign runs all seeds and returns the results, sorted by seed. Seeds start in ascending order,
// so when a seed has ended, all lower seeds have ended or are running.
func (l *Lab) Campaign(ctx context.Context, c Campaign) []*sim.Result {
	return c.run(ctx, func(s *schedule.Schedule) *sim.Result { return l.result(ctx, Task{Schedule: s, Find: c.Find}) })
}

func (c Campaign) run(ctx context.Context, one func(*schedule.Schedule) *sim.Result) []*sim.Result {
	var (
		mu      sync.Mutex
		results []*sim.Result
		workers sync.WaitGroup
		begun   = 0
		enough  bool
	)
	take := func() (uint64, bool) {
		mu.Lock()
		defer mu.Unlock()
		if begun == c.Size() || enough || ctx.Err() != nil {
			return 0, false
		}
		begun++
		return c.From + uint64(begun-1), true
	}
	for range max(1, c.Workers) {
		workers.Go(func() {
			for {
				seed, ok := take()
				if !ok {
					return
				}
				s := Draw(seed, c.Defaults)
				r := one(s)
				// save memory: there may be thousands of results
				r.History, r.Commits, r.Annotations, r.Report = nil, nil, nil, nil
				mu.Lock()
				results = append(results, r)
				if c.Done != nil && !c.Done(s, r) {
					enough = true
				}
				r.Viewer = nil // only Done gets it
				mu.Unlock()
			}
		})
	}
	workers.Wait()
	slices.SortFunc(results, func(a, b *sim.Result) int { return cmp.Compare(a.Seed, b.Seed) })
	return results
}

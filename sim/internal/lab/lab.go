package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/internal/testkit/testrun"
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
	// A lab has either engine and programs, or, if it is patched, a worker.
	engine   vm.Engine
	programs *cluster.Programs
	worker   *worker
	sources  build.Config // of a patched lab
	tests    sync.Map     // by directory, a func() error that builds its tests once
	blocks   map[string][]coverage.Block

	mu       sync.Mutex
	counters vm.Counters // of all runs; guarded by mu
}

// NewEngine creates an engine that runs the machines.
type NewEngine func(context.Context, vm.Options) (vm.Engine, error)

// Config of a lab. Only Root is needed.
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
		return nil, fmt.Errorf("no cache folder: %w", err)
	}
	defer c.Build.While(compiling)()
	return load(ctx, c.Engine, vm.Options{Interpreter: c.Interpreter, Cache: filepath.Join(cache, "kvorum", "machines")}, built)
}

const compiling = "compiling the programs to machine code (a minute, unless they are in the cache)"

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

// Run runs one simulation in this process. A patched lab cannot: see Do.
func (l *Lab) Run(ctx context.Context, s *schedule.Schedule, o cluster.Options) *sim.Result {
	r, _ := l.simulate(ctx, s, o, nil)
	return r
}

func (l *Lab) simulate(ctx context.Context, s *schedule.Schedule, o cluster.Options, env []string) (*sim.Result, vm.Counters) {
	counters, programs := vm.Counters{}, *l.programs
	programs.Node, programs.Client = observed{programs.Node, env, counters}, observed{programs.Client, env, counters}
	o.Programs = &programs
	defer l.count(counters)
	return sim.Run(ctx, s, o), counters
}

// observed is a program with more environment variables, whose counters are collected.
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

// Draw selects the schedule of a seed. Without classes in d, it uses all that kvorum must tolerate,
// and rarely one that it must detect.
func Draw(seed uint64, d schedule.Defaults) *schedule.Schedule {
	if len(d.Classes) == 0 && !d.All {
		for _, c := range faults.Classes() {
			if c.Tier == faults.Tolerated && !slices.Contains(faults.GrowthClasses(), c.ID) {
				d.Classes = append(d.Classes, c.ID)
			}
		}
		d.Common, d.Creation, d.Lasting = faults.CommonClasses(), faults.CreationClasses(), faults.LastingClasses()
		d.Rare, d.Topology, d.Aimed = faults.ClassesOf(faults.Detectable), faults.DrawTopology, faults.DrawAimed
	}
	if d.AlwaysGrow {
		d.Topology = faults.DrawTopology
	}
	return schedule.Draw(seed, d, faults.DrawFault)
}

// Root is the folder of the Go module that contains the current folder.
func Root() (string, error) { return testrun.Root() }

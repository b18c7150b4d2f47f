package lab

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kvorum/kvorum/internal/testrun"
	"github.com/kvorum/kvorum/sim"
	"github.com/kvorum/kvorum/sim/build"
	"github.com/kvorum/kvorum/sim/machine"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Lab holds the compiled programs. It is safe for concurrent use.
type Lab struct {
	engine   machine.Engine
	programs *sim.Programs
}

// NewEngine creates an engine that runs the machines.
type NewEngine func(context.Context, machine.Options) (machine.Engine, error)

// Config of a lab. Only Root is needed.
type Config struct {
	Build       build.Config
	Patched     bool      // the cache keeps only the newest few of such programs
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
	return load(ctx, c, built)
}

func load(ctx context.Context, c Config, built build.Programs) (*Lab, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, fmt.Errorf("no cache folder: %w", err)
	}
	options := machine.Options{Interpreter: c.Interpreter, Cache: filepath.Join(cache, "kvorum", "machines")}
	if c.Patched {
		if options.Cache, err = patchedCache(filepath.Join(cache, "kvorum", "machines-patched"), built.Hash); err != nil {
			return nil, err
		}
	}
	if c.Engine == nil || c.Interpreter {
		c.Engine = machine.NewWazero
	}
	engine, err := c.Engine(ctx, options)
	if err != nil {
		return nil, err
	}
	defer c.Build.While("compiling the programs for the simulation (the first time takes half a minute)")()
	programs, err := sim.Load(ctx, engine, built)
	if err != nil {
		return nil, err
	}
	return &Lab{engine: engine, programs: programs}, nil
}

// Close frees the programs.
func (l *Lab) Close() error { return l.engine.Close(context.Background()) }

// Run runs one simulation.
func (l *Lab) Run(ctx context.Context, s *schedule.Schedule, o sim.Options) *sim.Result {
	o.Programs = l.programs
	return sim.Run(ctx, s, o)
}

// Draw selects the schedule of a seed. Without classes in d, it uses all that kvorum must tolerate,
// and rarely one that it must detect.
func Draw(seed uint64, d schedule.Defaults) *schedule.Schedule {
	if len(d.Classes) == 0 && !d.All {
		for _, c := range sim.Classes() {
			if c.Tier == sim.Tolerated && !slices.Contains(sim.GrowthClasses(), c.ID) {
				d.Classes = append(d.Classes, c.ID)
			}
		}
		d.Common, d.Creation = sim.CommonClasses(), sim.CreationClasses()
		d.Rare, d.Grow = sim.ClassesOf(sim.Detectable), sim.DrawGrowth
	}
	if d.AlwaysGrow {
		d.Grow = sim.DrawGrowth
	}
	d.Lasting = sim.LastingClasses()
	return schedule.Draw(seed, d, sim.DrawFault)
}

// Root is the folder of the Go module that contains the current folder.
func Root() (string, error) { return testrun.Root() }

package command

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/testkit/process"
	"github.com/kvorum/kvorum/internal/testkit/testrun"
	"github.com/kvorum/kvorum/internal/testkit/traceviewer"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/jepsen-lite/internal/nemesis"
	"github.com/kvorum/kvorum/jepsen-lite/internal/trial"
)

type runCmd struct {
	Target     string        `enum:"processes,compose" default:"processes" placeholder:"processes|compose" help:"What the cluster is made of: processes, on loopback or, where a nemesis needs it, each in a network of its own; or the containers of docker-compose.yml (default ${default})."`
	Nemesis    string        `default:"all" placeholder:"LIST" help:"Names or families, comma separated; all: what this host can do; single: each fault of one part that leaves a quorum, at leaders and at followers, one at a time, for the table of times without service; none (default ${default})."`
	Time       time.Duration `default:"60s" help:"How long clients work and faults are injected. The run ends at most 2 minutes later (default ${default})."`
	Rate       int           `default:"200" help:"Operations a second that all clients together aim at, at least 15: fewer could prove nothing (default ${default})."`
	Nodes      int           `default:"3" help:"Number of nodes, 3 to 7; in containers at most 6. Each of the three shards has three replicas (default ${default})."`
	Clients    int           `default:"24" help:"Concurrent clients, the same number for each shard: what is left over of a multiple of 3 is not started (default ${default})."`
	Seed       uint64        `default:"1" help:"Of the schedule and of what the clients do (default ${default})."`
	Through    string        `enum:",haproxy,nodes" default:"" placeholder:"haproxy|nodes" help:"Where clients go. Default: haproxy where it is installed (or where the environment variable HAPROXY says), else nodes."`
	TLS        bool          `name:"tls" help:"All clients use TLS and a token, and nodes refuse others. Only of processes."`
	Kvorum     string        `placeholder:"PATH" help:"The program to break; for containers a static one. Default: built from this checkout."`
	HAProxy    string        `name:"haproxy" placeholder:"DIR" help:"Directory of another configuration of HAProxy, as haproxy/ is. Default: haproxy/ of this checkout."`
	Out        string        `placeholder:"DIR" help:"Directory for schedule, history, logs and report (default jepsen-lite-SEED). One of an earlier run is replaced, whatever its verdict."`
	ServeFlags []string      `name:"serve-flag" sep:"none" placeholder:"--FLAG=X" help:"A further flag of each kvorum serve, such as --heartbeat-timeout=400ms; may be repeated. Default: none, the node's own defaults."`
}

const (
	shards = 3
	nodes  = 3 // the minimum: one node for each replica of a shard

	// leastRate is the lowest --rate at which a run makes enough writes and reads for a verdict
	// (see leastWrites in package trial). About half of the operations are writes, and a quarter
	// are linearizable reads.
	leastRate = 15
)

// Run runs one trial.
func (c *runCmd) Run(p *program) error {
	config, err := c.plan(p)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	if config.Program == "" && config.Target != trial.Compose {
		p.say("building kvorum") // before the directory of an earlier run is deleted
		directory, err := os.MkdirTemp("", "jepsen-lite-*")
		if err != nil {
			return err
		}
		defer os.RemoveAll(directory)
		if config.Program, err = cluster.Build(p.ctx, directory, false); err != nil {
			return err
		}
	}
	if err := testrun.NewDirectory(config.Out, trial.Mark); err != nil {
		return err
	}
	config.Say = p.say
	p.sayPlan(config)
	if err := testrun.WriteFile(filepath.Join(config.Out, trial.ScheduleFile), config.Schedule.Write); err != nil {
		return err
	}
	r, err := trial.Run(p.ctx, config)
	if r == nil {
		return err
	}
	return p.end(config, r, err)
}

// end prints the result and returns the error that sets the exit code. The exit code follows the
// verdict, except that a linearizable run exits as undecided if one of its files could not be
// written.
func (p *program) end(c trial.Config, r *trial.Result, unwritten error) error {
	if unwritten != nil {
		p.say("jepsen-lite: the directory is not whole: %v", unwritten)
	}
	err := p.sayResult(c, r)
	if err == nil && unwritten != nil {
		return cli.ExitError{Code: exitUndecided}
	}
	return err
}

// checkFlags returns an error for invalid values and combinations.
func (c *runCmd) checkFlags() error {
	switch {
	case c.Time < 5*time.Second || c.Time > 24*time.Hour:
		return fmt.Errorf("--time %s: give at least 5s and at most 24h", c.Time)
	case c.Rate < leastRate || c.Clients < shards || c.Clients > 1000:
		return fmt.Errorf("--rate must be at least %d, --clients %d to 1000: one for each shard at least",
			leastRate, shards)
	case c.Nodes < nodes || c.Nodes > 7:
		return fmt.Errorf("--nodes %d: give 3 to 7", c.Nodes)
	case c.Nodes > cluster.ComposeNodesMost && c.Target == trial.Compose:
		return fmt.Errorf("--nodes %d needs --target processes: docker-compose.yml has %d",
			c.Nodes, cluster.ComposeNodesMost)
	case c.Target == trial.Compose &&
		(c.Through == trial.ThroughNodes || c.TLS || c.HAProxy != "" || len(c.ServeFlags) > 0):
		return errors.New("--target compose is docker-compose.yml as it is: through HAProxy, with its own flags")
	}
	return nil
}

// fillDefaults sets the flags whose defaults depend on other flags or on the host.
func (c *runCmd) fillDefaults() {
	if c.Target == trial.Compose {
		c.Through = trial.ThroughHAProxy
	}
	if c.Through == "" {
		c.Through = trial.ThroughNodes
		if _, err := process.FindHAProxy(); err == nil {
			c.Through = trial.ThroughHAProxy
		}
	}
	if c.Out == "" {
		c.Out = fmt.Sprintf("jepsen-lite-%d", c.Seed)
	}
}

// plan checks everything that can be checked before the start, and generates the schedule.
func (c *runCmd) plan(p *program) (config trial.Config, err error) {
	if err := c.checkFlags(); err != nil {
		return config, err
	}
	c.fillDefaults()
	if c.HAProxy != "" && c.Through != trial.ThroughHAProxy {
		return config, errors.New("--haproxy needs --through haproxy: with --through nodes nothing stands in front")
	}
	config = trial.Config{
		Target:  c.Target,
		Seed:    c.Seed,
		Time:    c.Time,
		Rate:    c.Rate,
		Clients: c.Clients,
		Through: c.Through,
		TLS:     c.TLS,
		Program: c.Kvorum,
		Flags:   c.ServeFlags,
		Out:     c.Out,
		Shards:  shards,
		Nodes:   c.Nodes,
	}
	if err := c.findFiles(&config); err != nil {
		return config, err
	}
	place, engine := c.newPlace(p, config.Checkout)
	if config.Nemeses, config.LeftOut, err = place.Select(c.Nemesis); err != nil {
		return config, err
	}
	draw := nemesis.Draw
	if c.Nemesis == nemesis.Singles {
		draw = nemesis.DrawSingles
	}
	config.Schedule, config.NoTime = draw(c.Seed, c.Time, shards, config.Nemeses)
	if len(config.Nemeses) > 0 && len(config.Schedule.Faults) == 0 {
		return config, fmt.Errorf("--time %s is too short for a single fault of %s: give it more", c.Time, c.Nemesis)
	}
	if name := c.namedWithoutTime(config.NoTime); name != "" {
		return config, fmt.Errorf(
			"--time %s is too short for %s, which was asked for by name: give it more, or name fewer", c.Time, name)
	}
	if err := testrun.MayBeNew(config.Out, trial.Mark); err != nil {
		return config, err
	}
	return config, engine()
}

// namedWithoutTime returns the first nemesis that the user asked for by name but that did not fit
// into the schedule, or "". Nemeses that were selected through their family may be left out; that
// is only reported.
func (c *runCmd) namedWithoutTime(noTime []string) string {
	for _, name := range strings.Split(c.Nemesis, ",") {
		if slices.Contains(noTime, name) {
			return name
		}
	}
	return ""
}

// newPlace returns the environment of the run, and a function that checks for a container engine.
// This check and the check whether network rules can be written for containers are slow, so each
// runs at most once and only when it is needed.
func (c *runCmd) newPlace(p *program, checkout string) (place nemesis.Environment, engine func() error) {
	place = nemesis.Environment{
		Containers:   c.Target == trial.Compose,
		ThroughProxy: c.Through == trial.ThroughHAProxy,
		Nodes:        c.Nodes,
	}
	engine = sync.OnceValue(func() error {
		if !place.Containers {
			return nil
		}
		return cluster.EnginePossible(p.ctx)
	})
	place.Rules = sync.OnceValue(func() error {
		if err := engine(); err != nil {
			return err
		}
		p.say("trying rules for a container's network; their image is made if it is not there")
		return cluster.NetTools(p.ctx, checkout)
	})
	return place, engine
}

// findFiles finds the program, HAProxy, and its configuration.
func (c *runCmd) findFiles(config *trial.Config) error {
	if c.Kvorum != "" {
		if _, err := exec.LookPath(c.Kvorum); err != nil {
			return fmt.Errorf("--kvorum: %w", err)
		}
		path, err := filepath.Abs(c.Kvorum)
		if err != nil {
			return err
		}
		config.Program = path
	}
	if c.Kvorum != "" && c.Through == trial.ThroughNodes {
		return nil // no files of the checkout are needed
	}
	root, err := testrun.Root()
	if err != nil {
		return err
	}
	config.HAProxy, config.Checkout = cmp.Or(c.HAProxy, filepath.Join(root, "haproxy")), root
	if c.Target == trial.Compose {
		return nil
	}
	if c.Through != trial.ThroughHAProxy {
		return nil
	}
	if _, err := os.Stat(filepath.Join(config.HAProxy, "haproxy.cfg")); err != nil {
		return fmt.Errorf("--haproxy: %w", err)
	}
	if reason := (nemesis.Environment{ThroughProxy: true}).Missing(nemesis.HAProxy); reason != "" {
		return fmt.Errorf("--through haproxy %s", reason)
	}
	return trial.CheckSocketPath(c.Out)
}

// sayPlan prints what the run will do.
func (p *program) sayPlan(c trial.Config) {
	p.say("seed %d: %s, %d clients, %d operations/s through %s, %d faults",
		c.Seed, c.Time, c.Clients, c.Rate, c.Through, len(c.Schedule.Faults))
	for _, s := range c.Schedule.Faults {
		p.say("  %s", s)
	}
	for _, name := range slices.Sorted(maps.Keys(c.LeftOut)) {
		p.say("  left out: %s %s", name, c.LeftOut[name])
	}
	if len(c.NoTime) > 0 {
		p.say("  no time for %s: give it more --time, or name them with --nemesis", strings.Join(c.NoTime, ", "))
	}
}

// sayResult prints the result as text, and on the last line as JSON.
func (p *program) sayResult(c trial.Config, r *trial.Result) error {
	if r.Report.Verdict != "linearizable" {
		if err := r.Report.WriteSummary(p.stderr); err != nil {
			return err
		}
	}
	for _, f := range r.Findings {
		p.say("  found: %s", f)
	}
	for _, d := range r.Doubts {
		p.say("  doubt: %s", d)
	}
	for name, why := range r.BeyondRaft {
		p.say("  beyond what Raft promises: %s: %s. A violation was to be expected, and is none of the program's",
			name, why)
	}
	if r.Caught != nil {
		p.say("  caught %.1f s after the clients began, by %s", r.Caught.Seconds, r.Caught.By)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Nemeses)) {
		f := r.Nemeses[name]
		p.say("  %-20s %3d times, %3d proved", name, f.Fired, f.Proved)
	}
	if len(r.Outages) > 0 {
		p.say("without service:")
		if err := trial.WriteOutages(p.stderr, r.Outages); err != nil {
			return err
		}
	}
	p.say("see the trace viewer: %s", filepath.Join(c.Out, traceviewer.File))
	p.say("%s: %d operations, %d writes acknowledged, longest %.2f s without service (shard %d); see %s",
		r.Verdict, r.Report.Operations, r.Writes,
		r.Longest.Seconds, r.Longest.Shard, filepath.Join(c.Out, trial.ReportDirectory, "index.html"))
	line, err := json.Marshal(r)
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "%s\n", line)
	return exitOf(r.Verdict)
}

func exitOf(v trial.Verdict) error {
	switch v {
	case trial.Linearizable:
		return nil
	case trial.Violation:
		return cli.ExitError{Code: exitViolation}
	}
	return cli.ExitError{Code: exitUndecided}
}

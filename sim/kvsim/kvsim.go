package kvsim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/internal/testkit/workload"
	"github.com/kvorum/kvorum/sim/internal/build"
	"github.com/kvorum/kvorum/sim/internal/faults"
	"github.com/kvorum/kvorum/sim/internal/lab"
	"github.com/kvorum/kvorum/sim/schedule"
)

// Exit codes. The help lists them too.
const (
	exitGood      = 0
	exitFailed    = 1
	exitUsage     = cli.ExitUsage
	exitUndecided = 3
)

// description is the help text; %[1]s is the name by which the program was started.
const description = `Runs a kvorum cluster in simulated time, with faults that come from a seed, and checks
everything that it does. The same seed gives the same run.

    %[1]s run --seed 42                 # one seed; writes a directory with a report
    %[1]s campaign --seeds 1-200        # many seeds, and a summary
    %[1]s replay DIR                    # the run of a directory, or a schedule file, again
    %[1]s shrink DIR                    # look for a shorter schedule that still fails

Most commands end with one line of JSON on standard output; sim/README.md describes it.

Exit codes:
  0  all good; for hunt and mutants: each mutant was killed (with --record: no recorded kill was lost)
  1  a check failed; for hunt and mutants: a mutant survived; for twice and replay:
     the same program gave a different run
  2  wrong usage, or the patch does not apply, does not build, or changes nothing that the nodes run
  3  undecided, or the run proves nothing (too few writes, elections, snapshots or power losses)
"go run" turns each exit code other than 0 into 1. To get the exit codes, use bin/kvsim from "make build".`

type commands struct {
	Run      runCmd      `cmd:"" help:"Run one seed."`
	Campaign campaignCmd `cmd:"" help:"Run many seeds and print a summary."`
	Replay   replayCmd   `cmd:"" help:"Run the schedule of a directory or file again."`
	Twice    twiceCmd    `cmd:"" help:"Run seeds twice and check that both runs are the same."`
	Shrink   shrinkCmd   `cmd:"" help:"Make a failing schedule shorter."`
	Hunt     huntCmd     `cmd:"" help:"Look for a seed that kills a mutant: a patch with a bug."`
	Mutants  mutantsCmd  `cmd:"" help:"Try to kill all mutants in sim/mutants."`
	Refresh  refreshCmd  `cmd:"" help:"Adapt the mutants to code that has moved, and generate the pages of results again."`
	Worker   workerCmd   `cmd:"" hidden:""`
	Faults   faultsCmd   `cmd:"" help:"List the faults that can be simulated."`
	Oracles  oraclesCmd  `cmd:"" help:"List the checks (oracles)."`
	Probes   probesCmd   `cmd:"" help:"List the rare situations (probes) that a campaign should reach."`
}

// program holds what all commands use.
type program struct {
	ctx            context.Context
	name           string // the command that starts kvsim, for use in messages
	engine         lab.NewEngine
	stdout, stderr io.Writer // stderr must be safe for concurrent use
}

// Main runs the command and ends the process. The engine runs the VMs; nil means wazero.
func Main(engine lab.NewEngine) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(300) // the heap is small, and most of it is messages that live briefly
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	p := &program{ctx, startedAs(os.Args[0]), engine, os.Stdout, os.Stderr}
	context.AfterFunc(ctx, func() {
		stop() // a second interrupt ends the program at once
		p.say("\ninterrupted: waiting for the current runs to end; interrupt again to stop at once")
	})
	os.Exit(p.run(os.Args[1:]))
}

// runDirectory matches the directories in which "go run" starts programs: a temporary directory, or
// one of the build cache.
var runDirectory = regexp.MustCompile(`/go-build|/[0-9a-f]{64}-d/`)

// startedAs is what a user types to start the program again.
func startedAs(path string) string {
	if runDirectory.MatchString(filepath.ToSlash(path)) {
		return "go run ./cmd/kvsim"
	}
	return path
}

func (p *program) run(args []string) int {
	command, err := p.execute(args)
	code := cli.Report(p.stderr, "kvsim", p.name+command, err)
	if _, usage := errors.AsType[cli.UsageError](err); code == exitUsage && !usage && p.ctx.Err() != nil {
		return exitUndecided // for example, the interrupt ended the build
	}
	return code
}

// execute runs the command in args. Without arguments it prints the help. It returns the name of
// the command with a space before it, or "".
func (p *program) execute(args []string) (command string, err error) {
	parser, err := cli.NewParser(new(commands), p.name, fmt.Sprintf(description, p.name), p.stdout, p.stderr)
	if err != nil {
		return "", err
	}
	if len(args) == 0 {
		args = []string{"--help"}
	}
	parsed, err := cli.Parse(parser, args)
	if parsed != nil && parsed.Selected() != nil {
		command = " " + parsed.Selected().Name
	}
	if err != nil {
		return command, err
	}
	return command, parsed.Run(p)
}

// runFlags holds the flags that describe a run.
type runFlags struct {
	Duration time.Duration `help:"Simulated time with clients and faults (default: the seed decides, usually 8s to 15s)."`
	Shards   *int          `help:"Number of shards (default: the seed decides, usually 2)."`
	Nodes    *int          `help:"Number of nodes (default: the seed decides, usually 3)."`
	Clients  *int          `help:"Number of clients whose history is checked (default: the seed decides)."`
	Faults   string        `default:"swarm" help:"Faults, separated by commas (names: kvsim faults). swarm: each seed selects some; all: every fault that kvorum must tolerate; none (default ${default})."`

	Grow     bool     `help:"In every seed shards split, a node joins and replicas move (default: in some seeds of swarm)."`
	Shortage bool     `help:"In every seed something runs short: bandwidth, memory or connections. --faults selects among the shortages. Many such seeds fail because of known bugs (see docs/simulator.md)."`
	Features []string `help:"Features that the clients use, separated by commas, such as locks,watches (default: each seed selects a few)."`
}

// options returns the flags that were given, for commands that the user can copy.
func (w runFlags) options() string {
	text := ""
	if w.Duration != 0 {
		text += " --duration " + w.Duration.String()
	}
	if w.Shards != nil {
		text += fmt.Sprintf(" --shards %d", *w.Shards)
	}
	if w.Nodes != nil {
		text += fmt.Sprintf(" --nodes %d", *w.Nodes)
	}
	if w.Clients != nil {
		text += fmt.Sprintf(" --clients %d", *w.Clients)
	}
	if w.Faults != "swarm" {
		text += fmt.Sprintf(" --faults %q", w.Faults)
	}
	if w.Grow {
		text += " --grow"
	}
	if w.Shortage {
		text += " --shortage"
	}
	if w.Features != nil {
		text += " --features " + strings.Join(w.Features, ",")
	}
	return text
}

func (w runFlags) defaults() (schedule.Defaults, error) {
	d := schedule.Defaults{Duration: w.Duration, AlwaysGrow: w.Grow, Features: w.Features, Shortage: w.Shortage}
	if _, err := workload.FeaturesNamed(w.Features); err != nil {
		return d, cli.UsageError{Err: err}
	}
	switch {
	case w.Shortage && w.options() != (runFlags{Shortage: true, Faults: w.Faults}).options():
		return d, cli.Usagef("--shortage chooses the cluster and the clients itself: leave out all other flags " +
			"but --faults, or edit the schedule of a seed")
	case (w.Shards != nil && *w.Shards < 1) || (w.Nodes != nil && *w.Nodes < 1) || (w.Clients != nil && *w.Clients < 1):
		return d, cli.Usagef("--shards, --nodes and --clients must be at least 1")
	case w.Grow && w.Nodes != nil && *w.Nodes < 2:
		return d, cli.Usagef("--grow needs at least 2 nodes: the log of a single node is not known")
	case w.Duration != 0 && w.Duration < 5*time.Second:
		return d, cli.Usagef("--duration %s is too short to elect a leader and do something: give at least 5s",
			w.Duration)
	}
	if w.Shards != nil {
		d.Shards = *w.Shards
	}
	if w.Nodes != nil {
		d.Nodes = *w.Nodes
	}
	if w.Clients != nil {
		d.Clients = *w.Clients
	}
	known := map[string]bool{}
	for _, c := range faults.Classes() {
		known[c.ID] = true
	}
	switch w.Faults {
	case "swarm":
	case "none":
		d.All = true
	case "all":
		d.All = true
		for _, c := range faults.Classes() {
			if c.Tier == faults.Tolerated {
				d.Classes = append(d.Classes, c.ID)
			}
		}
	default:
		d.All = true
		for _, id := range strings.Split(w.Faults, ",") {
			id = strings.TrimSpace(id)
			if !known[id] {
				return d, cli.Usagef("no fault class %q: the command faults lists them", id)
			}
			d.Classes = append(d.Classes, id)
		}
	}
	shortages := faults.ClassesOf(faults.Shortage)
	isShortage := func(id string) bool { return slices.Contains(shortages, id) }
	if w.Shortage && w.Faults != "swarm" && !slices.ContainsFunc(d.Classes, isShortage) {
		return d, cli.Usagef("with --shortage, --faults must name one of %s", strings.Join(shortages, ", "))
	}
	return d, nil
}

// many holds the flags of commands that run a range of seeds.
type many struct {
	Seeds    string `required:"" placeholder:"A-B" help:"Range of seeds, such as 1-200. +200 means the next 200 after all recorded campaigns."`
	Workers  int    `help:"Number of parallel runs (default: one per core)."`
	runFlags `embed:""`
}

func (m many) campaign() (c lab.Campaign, err error) {
	c.Workers = workers(m.Workers)
	if c.From, c.To, err = seeds(m.Seeds); err != nil {
		return c, err
	}
	c.Defaults, err = m.defaults()
	return c, err
}

// lab builds the programs and reports the progress.
func (p *program) lab() (*lab.Lab, error) {
	config, err := p.labConfig()
	if err != nil {
		return nil, err
	}
	return lab.New(p.ctx, config)
}

func (p *program) labConfig() (c lab.Config, err error) {
	c.Engine, c.Build.Say = p.engine, p.say
	if c.Build.Root, err = lab.Root(); err != nil {
		return c, cli.UsageError{Err: err}
	}
	return c, nil
}

func (p *program) say(format string, args ...any) { fmt.Fprintf(p.stderr, format+"\n", args...) }

// workers is n, or by default one for each core.
func workers(n int) int {
	if n > 0 {
		return n
	}
	return runtime.NumCPU()
}

// seeds reads a range such as 1-200, a single seed, or a number of new seeds such as +200.
func seeds(text string) (from, to uint64, err error) {
	if count, areNew := strings.CutPrefix(text, "+"); areNew {
		return newSeeds(count)
	}
	first, last, found := strings.Cut(text, "-")
	if !found {
		last = first
	}
	from, err1 := strconv.ParseUint(first, 10, 64)
	to, err2 := strconv.ParseUint(last, 10, 64)
	if err1 != nil || err2 != nil || to < from {
		return 0, 0, cli.Usagef("--seeds %q: want a range such as 1-200", text)
	}
	return from, to, nil
}

// counter tracks the progress of some work.
type counter struct {
	atomic.Int64
	total int64 // 0: not known
	unit  string
	began time.Time
}

func (c *counter) String() string {
	done := c.Load()
	if c.total == 0 {
		return fmt.Sprintf("%d %s", done, c.unit)
	}
	text := fmt.Sprintf("%d of %d %s", done, c.total, c.unit)
	if done > 0 {
		left := time.Since(c.began) / time.Duration(done) * time.Duration(c.total-done)
		text += fmt.Sprintf(", about %s left", left.Round(time.Second))
	}
	return text
}

// progress prints the counter on a new line every few seconds until stop is called. Separate lines
// are readable both in a terminal and in the log of a CI job.
func (p *program) progress(total int, unit string) (c *counter, stop func()) {
	c = &counter{total: int64(total), unit: unit, began: time.Now()}
	return c, build.Config{Say: p.say}.While("%s", c)
}

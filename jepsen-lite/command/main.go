// Package command is the command line of jepsen-lite. See jepsen-lite/README.md.
package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/kvorum/kvorum/internal/cli"
	"github.com/kvorum/kvorum/jepsen-lite/internal/faultfs"
)

// Exit codes. The help text lists them too.
const (
	exitLinearizable = 0
	exitViolation    = 1
	exitUsage        = cli.ExitUsage // 2; also used if this host cannot run the trial
	exitUndecided    = 3
)

const description = `Breaks a real kvorum cluster under the load of its own clients, and says whether what they saw
is linearizable.

    jepsen-lite run                                     # a minute of everything that this host can do
    jepsen-lite run --nemesis kill,pause-leader --time 5m --seed 7
    jepsen-lite sum jepsen-lite-1 jepsen-lite-7         # what several runs came to together
    jepsen-lite grow                                    # more shards, more nodes, a lost disk: what clients notice
    jepsen-lite nemeses                                 # what there is, and what it needs

Exit codes:
  0  linearizable
  1  violation: the history is not linearizable, or another guarantee is broken. For example, a node crashed or did
     not restart, a shard had no leader for a minute, replicas differ, a disk lacks an executed write, a listing lost
     an element, or a bounded read was too old
  2  wrong usage, the run is not possible on this host, or the cluster did not start
  3  undecided or interrupted. For example, the two checkers disagree, there were too few operations, a fault is not
     known to have taken effect, or the output directory could not be written`

type commands struct {
	Run     runCmd     `cmd:"" help:"Run one trial of a fresh cluster."`
	Grow    growCmd    `cmd:"" help:"Measure what it costs clients that a cluster grows, shrinks, heals and restarts."`
	Nemeses nemesesCmd `cmd:"" help:"List the ways to break a cluster."`
	Sum     sumCmd     `cmd:"" help:"Add up what several runs came to: verdicts, faults, times without service."`
}

// program is the common environment of all commands.
type program struct {
	ctx            context.Context
	stdout, stderr io.Writer
}

func (p *program) say(format string, args ...any) { fmt.Fprintf(p.stderr, format+"\n", args...) }

// Main runs the command in os.Args and exits.
func Main() {
	faultfs.ServeIfAsked() // the program starts itself again to serve each fault-injecting disk
	os.Exit(run(untilSignal(), os.Args[1:], os.Stdout, os.Stderr))
}

// exitAfterSignal is how long after a signal the program exits, even if the command has not
// returned. Such an exit leaves nothing behind: on Linux the nodes die with this process, and
// helper processes then remove namespaces, mounts and containers.
const exitAfterSignal = 9500 * time.Millisecond

// untilSignal returns a context that ends with SIGINT, SIGTERM or SIGHUP.
func untilSignal() context.Context {
	// Ctrl-C also ends a program that reads our output, such as tee. Catch the resulting SIGPIPE,
	// because the history must still be saved.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx := cli.UntilInterrupted()
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		context.AfterFunc(ctx, stop)
	}
	context.AfterFunc(ctx, func() { time.AfterFunc(exitAfterSignal, func() { os.Exit(exitUndecided) }) })
	return ctx
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	return cli.Report(stderr, "jepsen-lite", "jepsen-lite", execute(&program{ctx, stdout, stderr}, args))
}

// execute runs the command in args, or prints the help if there is none.
func execute(p *program, args []string) error {
	parser, err := cli.NewParser(new(commands), "jepsen-lite", description, p.stdout, p.stderr)
	if err != nil {
		return err
	}
	if len(args) == 0 {
		args = []string{"--help"}
	}
	command, err := cli.Parse(parser, args)
	if err != nil {
		return err
	}
	err = command.Run(p)
	if p.ctx.Err() != nil && !errors.Is(err, cli.ExitError{Code: exitViolation}) {
		p.say("jepsen-lite: interrupted")
		return cli.ExitError{Code: exitUndecided}
	}
	return err
}

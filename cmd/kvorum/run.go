package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"strings"
	"syscall"

	"github.com/alecthomas/kong"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/internal/cli"
)

// Exit codes. The help text lists them too.
const (
	exitOK         = 0
	exitFailed     = 1             // an error, or the operation was not applied
	exitUsage      = cli.ExitUsage // 2: wrong flags or arguments
	exitUnknown    = 3             // a write may or may not have taken effect, now or later
	exitNotMatched = 4             // no such key, or the condition did not hold
)

const description = `A sharded, replicated, linearizable key-value store with an HTTP API.

Try it:

    kvorum dev      # a whole cluster in this process, until Ctrl-C

and in another terminal:

    curl -X PUT -d Ada 127.0.0.1:8080/v1/kv/user:a
    curl 127.0.0.1:8080/v1/kv/user:a
    kvorum put user:b Bob && kvorum list && kvorum cluster status

Flags of servers, and those that say how to reach the cluster, can also be
given as environment variables (--max-requests is KVORUM_MAX_REQUESTS) or in
the YAML file of --config (max-requests: 100). The command line wins over the
environment, and that over the file. Durations have a unit: 500ms, 10s, 2m, 7d.

Exit codes:
  0  done
  1  an error, or the operation was not applied
  2  wrong usage
  3  the outcome of a write is unknown: it may or may not have taken effect
  4  no such key, the condition did not hold, or somebody else has the lock`

// commands is the whole command line, as kong reads it.
type commands struct {
	Config      string      `placeholder:"FILE" help:"Read flags from this YAML file."`
	ShowVersion versionFlag `name:"version" help:"Print the version."`

	Dev    devCmd    `cmd:"" group:"server" help:"Run a whole cluster in this process, to try things out."`
	Serve  serveCmd  `cmd:"" group:"server" help:"Run one node of a cluster."`
	Router routerCmd `cmd:"" group:"server" help:"Run a router: it stores no data, forwards requests, and keeps HAProxy up to date."`

	Put    putCmd    `cmd:"" group:"data" help:"Store a value, whether or not the key is there."`
	Get    getCmd    `cmd:"" group:"data" help:"Print a key's value."`
	Update updateCmd `cmd:"" group:"data" help:"Replace the value of a key that is there."`
	Incr   incrCmd   `cmd:"" group:"data" help:"Add to the number that is a key's value, and print the sum."`
	TTL    ttlCmd    `cmd:"" name:"ttl" group:"data" help:"Print how long a key still lives."`
	Expire expireCmd `cmd:"" group:"data" help:"Change when a key expires, and keep its value."`
	Delete deleteCmd `cmd:"" group:"data" help:"Delete a key, or all keys with a prefix."`
	Txn    txnCmd    `cmd:"" group:"data" help:"Execute several operations atomically, with conditions."`
	List   listCmd   `cmd:"" group:"data" help:"List keys and values in order."`
	Import importCmd `cmd:"" group:"data" help:"Store the lines of a file."`
	Watch  watchCmd  `cmd:"" group:"data" help:"Print changes of keys as they happen."`
	Lock   lockCmd   `cmd:"" group:"data" help:"Run a command while no other machine runs it."`

	Backup  backupCmd  `cmd:"" group:"operation" help:"Back up all keys, or check a backup."`
	Restore restoreCmd `cmd:"" group:"operation" help:"Restore a backup into an empty cluster."`
	Recover recoverCmd `cmd:"" group:"operation" help:"Make a backup from the data directories of stopped nodes."`
	Cluster clusterCmd `cmd:"" group:"operation" help:"Inspect and change the cluster."`
	Secret  secretCmd  `cmd:"" group:"operation" help:"Make the secret by which the nodes of a cluster know each other."`
	Token   tokenCmd   `cmd:"" group:"operation" help:"Manage the tokens of clients."`
	Health  healthCmd  `cmd:"" group:"operation" help:"Exit with 0 if a health URL answers 200, for containers without a shell. It accepts any certificate."`
	Version versionCmd `cmd:"" group:"operation" help:"Print the version."`

	Completion completionCmd `cmd:"" group:"operation" help:"Print a shell completion script."`
	Complete   completeCmd   `cmd:"" hidden:"" help:"Print what may come next; the scripts of 'kvorum completion' call it."`
}

// program is the environment of a command: its inputs, outputs and signals.
type program struct {
	ctx            context.Context
	stdin          io.Reader
	stdout, stderr io.Writer
	server         *server // nil for commands that do not serve
	line           commandLine
}

// input returns standard input. Reads from it end when the program is interrupted.
func (p *program) input() io.Reader {
	return &interruptible{ctx: p.ctx, in: p.stdin, done: make(chan readResult, 1)}
}

// printable formats a key or a value for one line of standard output.
func (p *program) printable(s string) string { return printable(s, isTerminal(p.stdout)) }

// run does everything that main does, except ending the process. It returns the exit code.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	hangups := catchHangups(stdout, stderr)
	defer signal.Stop(hangups.signals)
	p := program{ctx: ctx, stdin: stdin, stdout: stdout, stderr: stderr}
	command, ended := untilInterrupted(ctx, func() func() int { return p.prepare(args, hangups) })
	if !ended {
		fmt.Fprintln(stderr, "kvorum: interrupted; the file of --config was not read to its end")
		return exitFailed
	}
	return command()
}

// prepare reads the arguments and returns the function that executes the command and returns the
// exit code.
func (p program) prepare(args []string, hangups hangups) (command func() int) {
	exit := func(code int) func() int { return func() int { return code } }
	parsed, line, err := parse(new(commands), args, p.stdout, p.stderr)
	if e, ok := errors.AsType[cli.ExitError](err); ok {
		return exit(e.Code)
	}
	if err != nil {
		fmt.Fprintf(p.stderr, "kvorum: %s\nTry '%s %s--help'.\n", oneLine(err), programName(), line.name())
		return exit(exitUsage)
	}
	if isServer(parsed.Selected()) {
		return func() int { return runServer(p, args, parsed, hangups) }
	}
	hangups.release()
	p.line = line
	execute := func() int { return report(p.stderr, parsed.Run(&p), line) }
	if outlivesInterrupt(parsed) {
		return execute
	}
	return func() int { return runClient(p.ctx, execute) }
}

// report prints the error, if there is one, and returns the exit code.
func report(stderr io.Writer, err error, line commandLine) int {
	if e, ok := errors.AsType[cli.ExitError](err); ok {
		return e.Code
	}
	if err != nil && !readerGone(err) {
		fmt.Fprintln(stderr, "kvorum:", oneLine(err)+advice(err, line))
		fmt.Fprint(stderr, howToRepeat(err, line))
	}
	return exitCode(err)
}

// readerGone reports whether the program that read the output has ended, as in 'kvorum list |
// head'. Then nobody can read an error message.
func readerGone(err error) bool {
	var ofTheCluster *client.Error
	return errors.Is(err, syscall.EPIPE) && !errors.As(err, &ofTheCluster)
}

// parse fills c from the arguments, the environment and the file of --config, which it reads again
// each time.
func parse(c *commands, args []string, stdout, stderr io.Writer) (*kong.Context, commandLine, error) {
	parser, err := newParser(c, stdout, stderr)
	if err != nil {
		return nil, commandLine{}, err
	}
	line, err := sortArguments(parser.Model.Node, args)
	if err != nil {
		return nil, line, err
	}
	if len(args) == 0 {
		return nil, line, errors.New("which command? '" + commandText([]string{"dev"}) +
			"' runs a cluster to try things out")
	}
	command, err := cli.Parse(parser, line.args())
	if err != nil && strings.Contains(err.Error(), `expected "<value>"`) {
		// The value is not read from standard input by default: in a shell loop over the lines of a
		// file, put would consume the remaining lines.
		err = errors.New("the value is missing: give one, or - to read it from standard input")
	}
	return command, line, err
}

func newParser(c *commands, stdout, stderr io.Writer) (*kong.Kong, error) {
	parser, err := cli.NewParser(c, "kvorum", description, stdout, stderr, append(decoders(),
		kong.PostBuild(nameVariables),
		kong.ValueFormatter(func(v *kong.Value) string { return v.Help }), // see hideVariables
		kong.ConfigureHelp(kong.HelpOptions{
			Compact:             true,
			NoExpandSubcommands: true,
			NoAppDescFormat:     true,
			WrapUpperBound:      120,
		}),
		kong.ExplicitGroups([]kong.Group{
			{Key: "server", Title: "Servers:"},
			{Key: "data", Title: "Data:"},
			{Key: "operation", Title: "Operation:"},
			{Key: "connection", Title: "Connection:"},
			{Key: "cluster", Title: "Cluster:"},
			{Key: "identity", Title: "Cluster:"},
			{Key: "haproxy", Title: "HAProxy in front:"},
			{Key: "security", Title: "Security:"},
			{Key: "limits", Title: "Limits:"},
			{Key: "timing", Title: "Timeouts:"},
			{Key: "logging", Title: "Logging:"},
			{Key: "raft", Title: "Raft:"},
		}),
	)...)
	if err != nil {
		return nil, err
	}
	return parser, hideVariables(parser)
}

// exitCode maps an error to the documented codes.
func exitCode(err error) int {
	var usage cli.UsageError
	switch {
	case err == nil:
		return exitOK
	case errors.As(err, &usage):
		return exitUsage
	case errors.Is(err, client.ErrUnknownOutcome):
		return exitUnknown
	case errors.Is(err, client.ErrNotFound), errors.Is(err, client.ErrPreconditionFailed),
		errors.Is(err, client.ErrOutOfRange), errors.Is(err, lock.ErrHeld):
		return exitNotMatched
	}
	return exitFailed
}

// oneLine keeps an error on one line.
func oneLine(err error) string {
	return strings.Join(strings.FieldsFunc(err.Error(), func(r rune) bool { return r == '\n' || r == '\r' }), "; ")
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"sync"
	"syscall"

	"github.com/kvorum/kvorum/internal/testkit/process"
)

// Node is one `kvorum serve`, with replicas of several shards. Its name, ports, data directory and
// log file stay the same when it is restarted.
type Node struct {
	process.Process
	Zone string // "": none
	API  string // host:port
	Peer string // host:port
	Data string // directory

	binary        string
	commandPrefix []string // Place.Command
	flags         []string
	http          *http.Client
	token         string // for administration; "": none is needed
	usesTLS       bool

	mu        sync.Mutex // guards flagsOnce and Command
	flagsOnce []string
}

// Flags returns a copy of the flags for Start.
func (n *Node) Flags() []string { return slices.Clone(n.flags) }

// SetFlags adds flags for the next Start. Later flags override earlier ones.
func (n *Node) SetFlags(flags ...string) { n.flags = append(n.flags, flags...) }

// SetFlagsOnce is like SetFlags, but only for the next Start.
func (n *Node) SetFlagsOnce(flags ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.flagsOnce = flags
}

// SetProgram sets the program for the next Start.
func (n *Node) SetProgram(path string) { n.binary = path }

// commandLine returns the command line of the node with additional flags.
func (n *Node) commandLine(more ...string) []string {
	return slices.Concat(n.commandPrefix, []string{n.binary, "serve"}, n.flags, more)
}

// Start starts the process. It does not wait until the node is ready.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.Running() {
		n.Command, n.flagsOnce = n.commandLine(n.flagsOnce...), nil
	}
	return n.Process.Start()
}

// Run starts the node with additional flags and waits until it exits. Tests use it for
// configurations with which the node must refuse to start.
func (n *Node) Run(ctx context.Context, flags ...string) (exitCode int, output string, err error) {
	return n.RunAs(ctx, nil, flags...)
}

// RunAs is like Run, but as another user (nil: the same). It needs root.
func (n *Node) RunAs(
	ctx context.Context, user *syscall.Credential, flags ...string,
) (exitCode int, output string, err error) {
	line := n.commandLine(flags...)
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.SysProcAttr = process.KilledWithParent()
	cmd.SysProcAttr.Credential = user
	out, err := cmd.CombinedOutput()
	if ctx.Err() != nil {
		return 0, string(out), fmt.Errorf("%s still ran when the time was up: %w", n.Name, ctx.Err())
	}
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return exit.ExitCode(), string(out), nil
	}
	return 0, string(out), err
}

// Kill sends SIGKILL and waits until the process has ended.
func (n *Node) Kill() error {
	defer n.http.CloseIdleConnections()
	return n.Process.Kill()
}

// Pause sends SIGSTOP and waits until every thread has stopped or the process has exited. On
// systems that do not expose the states of threads, it returns at once.
func (n *Node) Pause(ctx context.Context) error {
	if err := n.Signal(syscall.SIGSTOP); err != nil {
		return fmt.Errorf("pause %s: %w", n.Name, err)
	}
	return n.waitFor(ctx, n.Name+" to stop", func(context.Context) error { return n.Stopped() })
}

// Resume sends SIGCONT.
func (n *Node) Resume() error { return n.Signal(syscall.SIGCONT) }

// Terminate sends SIGTERM. It waits until the process has ended or ctx ends.
func (n *Node) Terminate(ctx context.Context) (process.Exit, error) {
	defer n.http.CloseIdleConnections()
	return n.Process.Terminate(ctx)
}

// Close kills the process if it runs. It returns an error if it had already ended by itself.
func (n *Node) Close() error {
	defer n.http.CloseIdleConnections()
	return n.Process.Close()
}

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Node is one `kvorum serve`, with replicas of several shards. Its name, ports, data directory and
// log file stay the same when it is restarted.
type Node struct {
	Zone    string // "": none
	Name    string
	API     string // host:port
	Peer    string // host:port
	Data    string // directory
	LogFile string // stdout and stderr of all starts

	binary        string
	commandPrefix []string // Place.Command
	flags         []string
	http          *http.Client
	token         string // for administration; "": none is needed
	usesTLS       bool

	mu        sync.Mutex
	running   *process // nil: not started, or ended by a method of Node
	paused    bool
	flagsOnce []string
	logStart  int // where the log of the running process begins
}

// process is one start of a program. A single goroutine waits for it and then closes ended.
type process struct {
	cmd      *exec.Cmd
	ended    chan struct{}
	err      error // from Wait; valid after ended is closed
	logStart int   // size of the log file before the start
}

// startProcess appends the output of cmd to logFile.
func startProcess(cmd *exec.Cmd, logFile string) (*process, error) {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	written, err := log.Stat()
	if err != nil {
		return nil, err
	}
	cmd.Stdout, cmd.Stderr = log, log
	killWithParent(cmd)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{cmd: cmd, ended: make(chan struct{}), logStart: int(written.Size())}
	go func() {
		p.err = cmd.Wait()
		close(p.ended)
	}()
	return p, nil
}

// alive returns an error if p is nil or has ended.
func (p *process) alive(name, logFile string) error {
	if p == nil {
		return fmt.Errorf("%s does not run", name)
	}
	select {
	case <-p.ended:
		return fmt.Errorf("%s ended unasked: %v, see %s", name, p.err, logFile)
	default:
		return nil
	}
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
	if n.running != nil {
		return fmt.Errorf("%s runs already", n.Name)
	}
	line := n.commandLine(n.flagsOnce...)
	n.flagsOnce = nil
	p, err := startProcess(exec.Command(line[0], line[1:]...), n.LogFile)
	if err != nil {
		return fmt.Errorf("start %s: %w", n.Name, err)
	}
	n.running, n.paused, n.logStart = p, false, p.logStart
	return nil
}

// Run starts the node with additional flags and waits until it ends by itself. It is for starts
// that the node must refuse.
func (n *Node) Run(ctx context.Context, flags ...string) (exitCode int, output string, err error) {
	return n.RunAs(ctx, nil, flags...)
}

// RunAs is like Run, but as another user (nil: the same). It needs root.
func (n *Node) RunAs(ctx context.Context, user *syscall.Credential, flags ...string) (exitCode int, output string, err error) {
	line := n.commandLine(flags...)
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	killWithParent(cmd)
	if user != nil {
		if cmd.SysProcAttr == nil {
			cmd.SysProcAttr = &syscall.SysProcAttr{}
		}
		cmd.SysProcAttr.Credential = user
	}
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

// Running reports whether the process was started and not ended by a method of Node. It may be
// paused.
func (n *Node) Running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.running != nil
}

// Answers reports whether the process runs and is not paused.
func (n *Node) Answers() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.running != nil && !n.paused
}

// Kill sends SIGKILL and waits until the process has ended.
func (n *Node) Kill() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	p, err := n.alive()
	if err != nil {
		return err
	}
	if err := p.cmd.Process.Kill(); err != nil {
		return fmt.Errorf("kill %s: %w", n.Name, err)
	}
	<-p.ended
	n.running, n.paused = nil, false
	n.http.CloseIdleConnections()
	if err := p.checkSignal(syscall.SIGKILL); err != nil {
		return fmt.Errorf("kill %s: %w", n.Name, err)
	}
	return nil
}

// Pause sends SIGSTOP. It returns when every thread has stopped, if the operating system shows
// that, or when the process has ended.
func (n *Node) Pause(ctx context.Context) error {
	n.mu.Lock()
	p, err := n.alive()
	if err == nil {
		err = p.cmd.Process.Signal(syscall.SIGSTOP)
		n.paused = err == nil
	}
	n.mu.Unlock() // Close must be able to kill a process that does not stop
	if err != nil {
		return fmt.Errorf("pause %s: %w", n.Name, err)
	}
	return n.waitFor(ctx, n.Name+" to stop", func(context.Context) error { return stopped(p.cmd.Process.Pid) })
}

// Resume sends SIGCONT.
func (n *Node) Resume() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	p, err := n.alive()
	if err != nil {
		return err
	}
	n.paused = false
	return p.cmd.Process.Signal(syscall.SIGCONT)
}

// Exit describes how a process ended.
type Exit struct {
	Code int // -1: ended by a signal
	Took time.Duration
}

// Terminate sends SIGTERM. It waits until the process has ended or ctx ends.
func (n *Node) Terminate(ctx context.Context) (Exit, error) {
	n.mu.Lock()
	p, err := n.alive()
	n.mu.Unlock()
	if err != nil {
		return Exit{}, err
	}
	start := time.Now()
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return Exit{}, fmt.Errorf("terminate %s: %w", n.Name, err)
	}
	return n.wait(ctx, p, start)
}

func (n *Node) wait(ctx context.Context, p *process, start time.Time) (Exit, error) {
	select {
	case <-ctx.Done():
		return Exit{}, fmt.Errorf("%s had not ended after %s: %w", n.Name, time.Since(start), ctx.Err())
	case <-p.ended:
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running, n.paused = nil, false
	n.http.CloseIdleConnections()
	return Exit{Code: p.cmd.ProcessState.ExitCode(), Took: time.Since(start)}, nil
}

// alive returns the process, or an error if it does not run or has ended by itself. The caller
// holds mu.
func (n *Node) alive() (*process, error) { return n.running, n.running.alive(n.Name, n.LogFile) }

// close kills the process if it runs. It returns an error if it had already ended by itself.
func (n *Node) close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.running == nil {
		return nil
	}
	p, err := n.alive()
	if err == nil {
		_ = p.cmd.Process.Kill() // fails if the process has just ended
		<-p.ended
	}
	n.running = nil
	n.http.CloseIdleConnections()
	return err
}

// Pid returns the process id of the node, or 0 if it does not run.
func (n *Node) Pid() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.running == nil {
		return 0
	}
	return n.running.cmd.Process.Pid
}

// Stopped returns nil if every thread of the node is stopped, if the operating system shows that.
func (n *Node) Stopped() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	p, err := n.alive()
	if err != nil {
		return err
	}
	return stopped(p.cmd.Process.Pid)
}

// Pid returns the process id, or 0 if it does not run.
func (s *FrontProcess) Pid() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running == nil {
		return 0
	}
	return s.running.cmd.Process.Pid
}

// checkSignal returns an error unless the signal ended the process. The process must have ended.
func (p *process) checkSignal(signal syscall.Signal) error {
	status, ok := p.cmd.ProcessState.Sys().(syscall.WaitStatus)
	if !ok {
		return errors.New("the system does not tell how it ended")
	}
	if !status.Signaled() || status.Signal() != signal {
		return fmt.Errorf("it ended by itself: %s", p.cmd.ProcessState)
	}
	return nil
}

// Resources returns the memory that the node has in use, in bytes, and the CPU time since its
// start.
func (n *Node) Resources() (memory int64, used time.Duration, err error) {
	pid := n.Pid()
	if pid == 0 {
		return 0, 0, fmt.Errorf("%s does not run", n.Name)
	}
	return resources(pid)
}

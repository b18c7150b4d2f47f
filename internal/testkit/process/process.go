// Package process starts and stops the servers of tests and benchmarks as processes on this
// machine. It also chooses their ports, and runs HAProxy with the project's configuration.
package process

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// Process is a server that can be started again and again. It is killed when this program dies. Its
// methods are safe for concurrent use. Its fields may be changed for the next Start.
type Process struct {
	Name          string
	Command       []string // program and arguments
	Env           []string // in addition to the variables of this process
	LogFile       string   // stdout and stderr of all starts
	DiscardStdout bool

	mu      sync.Mutex
	running *run // nil: not started, or ended by a method of Process
	paused  bool
}

// run is one start of a program. A single goroutine waits for it and then closes ended.
type run struct {
	cmd      *exec.Cmd
	ended    chan struct{}
	err      error // from Wait; valid after ended is closed
	logStart int64 // size of the log file before the start
}

// Exit describes how a process ended.
type Exit struct {
	Code int // -1: ended by a signal
	Took time.Duration
}

// Start starts the process. It does not wait until it serves.
func (p *Process) Start() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running != nil {
		return fmt.Errorf("%s runs already", p.Name)
	}
	started, err := p.start()
	if err != nil {
		return fmt.Errorf("start %s: %w", p.Name, err)
	}
	p.running, p.paused = started, false
	return nil
}

func (p *Process) start() (*run, error) {
	log, err := os.OpenFile(p.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	written, err := log.Stat()
	if err != nil {
		return nil, err
	}
	cmd := exec.Command(p.Command[0], p.Command[1:]...)
	cmd.Env, cmd.Stderr, cmd.SysProcAttr = append(os.Environ(), p.Env...), log, KilledWithParent()
	if !p.DiscardStdout {
		cmd.Stdout = log
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	r := &run{cmd: cmd, ended: make(chan struct{}), logStart: written.Size()}
	go func() {
		r.err = cmd.Wait()
		close(r.ended)
	}()
	return r, nil
}

// alive returns the run, or an error if the process does not run or has ended by itself. The caller
// holds mu.
func (p *Process) alive() (*run, error) {
	if p.running == nil {
		return nil, fmt.Errorf("%s does not run", p.Name)
	}
	select {
	case <-p.running.ended:
		return nil, fmt.Errorf("%s ended unasked: %v, see %s", p.Name, p.running.err, p.LogFile)
	default:
		return p.running, nil
	}
}

// Alive returns nil if the process runs.
func (p *Process) Alive() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, err := p.alive()
	return err
}

// Running reports whether the process was started and not ended by a method of Process. It may be
// paused.
func (p *Process) Running() bool { return p.Pid() != 0 }

// Answers reports whether the process runs and is not paused.
func (p *Process) Answers() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.running != nil && !p.paused
}

// Pid returns the process id, or 0 if it does not run.
func (p *Process) Pid() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running == nil {
		return 0
	}
	return p.running.cmd.Process.Pid
}

// Signal sends a signal to the process that was started.
func (p *Process) Signal(signal syscall.Signal) error {
	_, err := p.signal(signal)
	return err
}

func (p *Process) signal(signal syscall.Signal) (*run, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r, err := p.alive()
	if err != nil {
		return nil, err
	}
	if err := r.cmd.Process.Signal(signal); err != nil {
		return nil, fmt.Errorf("send signal %q to %s: %w", signal, p.Name, err)
	}
	if signal == syscall.SIGSTOP || signal == syscall.SIGCONT {
		p.paused = signal == syscall.SIGSTOP
	}
	return r, nil
}

// Stopped returns nil if every thread is stopped, if the operating system shows that.
func (p *Process) Stopped() error {
	if err := p.Alive(); err != nil {
		return err
	}
	return stopped(p.Pid())
}

// Resources returns the memory that the process has in use, in bytes, and the CPU time since its
// start.
func (p *Process) Resources() (memory int64, used time.Duration, err error) {
	if err := p.Alive(); err != nil {
		return 0, 0, err
	}
	return resources(p.Pid())
}

// Kill sends SIGKILL to the process and all its children, and waits until the process has ended.
func (p *Process) Kill() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	r, err := p.alive()
	if err != nil {
		return err
	}
	// KilledWithParent has put it into its own process group.
	if err := syscall.Kill(-r.cmd.Process.Pid, syscall.SIGKILL); err != nil {
		return fmt.Errorf("kill %s: %w", p.Name, err)
	}
	<-r.ended
	p.running = nil
	if err := r.checkSignal(syscall.SIGKILL); err != nil {
		return fmt.Errorf("kill %s: %w", p.Name, err)
	}
	return nil
}

// checkSignal returns an error unless the signal ended the process. The process must have ended.
func (r *run) checkSignal(signal syscall.Signal) error {
	status, ok := r.cmd.ProcessState.Sys().(syscall.WaitStatus)
	if !ok {
		return errors.New("the system does not tell how it ended")
	}
	if !status.Signaled() || status.Signal() != signal {
		return fmt.Errorf("it ended by itself: %s", r.cmd.ProcessState)
	}
	return nil
}

// Terminate sends SIGTERM. It waits until the process has ended or ctx ends.
func (p *Process) Terminate(ctx context.Context) (Exit, error) {
	start := time.Now()
	r, err := p.signal(syscall.SIGTERM)
	if err != nil {
		return Exit{}, err
	}
	select { // without mu: Close must be able to kill a process that does not end
	case <-ctx.Done():
		return Exit{}, fmt.Errorf("%s had not ended after %s: %w", p.Name, time.Since(start), ctx.Err())
	case <-r.ended:
	}
	p.forget(r)
	return Exit{Code: r.cmd.ProcessState.ExitCode(), Took: time.Since(start)}, nil
}

func (p *Process) forget(r *run) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running == r {
		p.running = nil
	}
}

// AcceptEnd reports whether the process has ended by itself with this exit code, after it has
// logged this text. It can then be started again. Any other end is an error.
func (p *Process) AcceptEnd(code int, text string) (ended bool, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, unasked := p.alive()
	if p.running == nil || unasked == nil {
		return false, nil
	}
	log, err := os.ReadFile(p.LogFile)
	if err != nil {
		return false, err
	}
	if p.running.cmd.ProcessState.ExitCode() != code || !bytes.Contains(log[p.running.logStart:], []byte(text)) {
		return false, unasked
	}
	p.running = nil
	return true, nil
}

// Close kills the process if it runs. It returns an error if it had already ended by itself.
func (p *Process) Close() error {
	p.mu.Lock()
	r := p.running
	p.mu.Unlock()
	if r == nil {
		return nil
	}
	defer p.forget(r)
	return p.Kill()
}

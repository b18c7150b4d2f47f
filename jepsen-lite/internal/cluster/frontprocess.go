package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"syscall"
	"time"
)

// FrontProcess is HAProxy or a router, which run in front of the nodes.
type FrontProcess struct {
	Name    string
	LogFile string // stdout and stderr of all starts

	program   string
	arguments []string
	env       []string // in addition to the variables of this process

	mu      sync.Mutex
	running *process // nil: not started, or ended by a method of FrontProcess
}

// Start starts the process. It does not wait until it serves.
func (s *FrontProcess) Start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running != nil {
		return fmt.Errorf("%s runs already", s.Name)
	}
	cmd := exec.Command(s.program, s.arguments...)
	cmd.Env = append(os.Environ(), s.env...)
	p, err := startProcess(cmd, s.LogFile)
	if err != nil {
		return fmt.Errorf("start %s: %w", s.Name, err)
	}
	s.running = p
	return nil
}

// Alive returns nil if the process runs.
func (s *FrontProcess) Alive() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running.alive(s.Name, s.LogFile)
}

// Signal sends a signal to the process that was started.
func (s *FrontProcess) Signal(signal syscall.Signal) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.running.alive(s.Name, s.LogFile); err != nil {
		return err
	}
	return s.running.cmd.Process.Signal(signal)
}

// Kill sends SIGKILL to the process and all its children, and waits until the process has ended.
func (s *FrontProcess) Kill() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.running.alive(s.Name, s.LogFile); err != nil {
		return err
	}
	// killWithParent has put it into its own process group.
	err := syscall.Kill(-s.running.cmd.Process.Pid, syscall.SIGKILL)
	<-s.running.ended
	died := s.running.checkSignal(syscall.SIGKILL)
	s.running = nil
	return errors.Join(err, died)
}

// Terminate sends SIGTERM. It waits until the process has ended or ctx ends.
func (s *FrontProcess) Terminate(ctx context.Context) (Exit, error) {
	if err := s.Signal(syscall.SIGTERM); err != nil {
		return Exit{}, err
	}
	start := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-ctx.Done():
		return Exit{}, fmt.Errorf("%s had not ended after %s: %w", s.Name, time.Since(start), ctx.Err())
	case <-s.running.ended:
	}
	code := s.running.cmd.ProcessState.ExitCode()
	s.running = nil
	return Exit{Code: code, Took: time.Since(start)}, nil
}

// Close kills the process if it runs. It returns an error if it had already ended by itself.
func (s *FrontProcess) Close() error {
	s.mu.Lock()
	idle := s.running == nil
	s.mu.Unlock()
	if idle {
		return nil
	}
	return s.Kill()
}

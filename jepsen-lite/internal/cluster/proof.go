package cluster

import (
	"errors"
	"fmt"
	"syscall"
	"time"
)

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

// Resources returns the memory that the node has in use, in bytes, and the processor time since its
// start.
func (n *Node) Resources() (memory int64, used time.Duration, err error) {
	pid := n.Pid()
	if pid == 0 {
		return 0, 0, fmt.Errorf("%s does not run", n.Name)
	}
	return resources(pid)
}

//go:build !linux

package main

import (
	"os/exec"
	"syscall"
)

// hasOwnGroup is false: the command stays in the process group of this program.
const hasOwnGroup = false

// processGroup controls only the command itself on this system, not its child processes.
type processGroup struct{ cmd *exec.Cmd }

func startGroup(cmd *exec.Cmd) (*processGroup, error) { return &processGroup{cmd}, cmd.Start() }

func execIfGroupLeader() {}

// signal sends s to the command. An error is ignored, because it means that the command has just
// exited.
func (g *processGroup) signal(s syscall.Signal) { _ = g.cmd.Process.Signal(s) }

func (g *processGroup) wait() error { return g.cmd.Wait() }
func (g *processGroup) runs() bool  { return false }
func (g *processGroup) close()      {}

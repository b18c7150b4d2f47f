//go:build !linux

package main

import (
	"os/exec"
	"syscall"
)

// killWithParent does nothing: only Linux can do it.
func killWithParent(*exec.Cmd) {}

// ownGroup does nothing: signalGroup reaches only the command itself.
func ownGroup(*exec.Cmd) {}

// refuseSuspension does nothing: job control suspends the command, too.
func refuseSuspension() (allow func()) { return func() {} }

// signalGroup sends a signal to a command. An error is ignored: the command has just ended.
func signalGroup(cmd *exec.Cmd, s syscall.Signal) { _ = cmd.Process.Signal(s) }

// groupRuns returns false: the command has no group of its own.
func groupRuns(*exec.Cmd) bool { return false }

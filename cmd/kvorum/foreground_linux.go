package main

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// controllingTerminal is a file descriptor. Only the terminal's foreground process group may read
// from it, so a command in a group of its own must become that group.
type controllingTerminal int

const noTerminal controllingTerminal = -1

func openControllingTerminal() controllingTerminal {
	fd, err := syscall.Open("/dev/tty", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if err != nil {
		return noTerminal
	}
	return controllingTerminal(fd)
}

// foreground returns the foreground process group, or 0.
func (t controllingTerminal) foreground() int {
	group, _ := unix.IoctlGetUint32(int(t), unix.TIOCGPGRP)
	return int(group)
}

// giveAtStart starts a command in the foreground if nobody else needs the terminal. In a script or
// a pipeline others do, so there the command gets it only when it tries to use it.
func (t controllingTerminal) giveAtStart(cmd *exec.Cmd) {
	if t.foreground() == os.Getpid() && isTerminal(cmd.Stdin) && isTerminal(cmd.Stdout) {
		cmd.SysProcAttr.Foreground, cmd.SysProcAttr.Ctty = true, int(t)
	}
}

// share continues a group in the foreground whenever its leader is stopped, by its use of the
// terminal or by Ctrl-Z. When ended is closed, it takes the terminal back and returns.
func (t controllingTerminal) share(group int, ended <-chan struct{}) {
	own := syscall.Getpgrp()
	for {
		select {
		case <-ended:
			t.pass(group, own)
			return
		case <-time.After(groupInterval):
		}
		if readProcess(fmt.Sprintf("/proc/%d/stat", group)).state != "T" {
			continue
		}
		if t.pass(own, group); t.foreground() == group {
			_ = syscall.Kill(-group, syscall.SIGCONT) // an error: it has just ended
		}
	}
}

// pass changes the foreground group if it is from.
func (t controllingTerminal) pass(from, to int) {
	if t.foreground() != from {
		return
	}
	// A process in the background may do this only while it blocks SIGTTOU.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var blocked, before unix.Sigset_t
	blocked.Val[0] = 1 << (syscall.SIGTTOU - 1)
	if unix.PthreadSigmask(unix.SIG_BLOCK, &blocked, &before) == nil {
		_ = unix.IoctlSetPointerInt(int(t), unix.TIOCSPGRP, to) // an error: terminal or group are gone
		_ = unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil)
	}
}

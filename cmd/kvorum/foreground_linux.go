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

// controllingTerminal is the file descriptor of the process's controlling terminal. Only the
// terminal's foreground process group may read from the terminal. So a command that runs in its own
// process group must be made the foreground group.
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

// giveAtStart makes cmd start in the foreground if no other process needs the terminal. In a script
// or a pipeline other processes may need it, so there the command gets the terminal only when it
// tries to use it; see share.
func (t controllingTerminal) giveAtStart(cmd *exec.Cmd) {
	if t.foreground() == os.Getpid() && isTerminal(cmd.Stdin) && isTerminal(cmd.Stdout) {
		cmd.SysProcAttr.Foreground, cmd.SysProcAttr.Ctty = true, int(t)
	}
}

// share watches the leader of a process group. Whenever the leader is stopped, because it used the
// terminal from the background or by Ctrl-Z, share moves the group to the foreground and continues
// it. When ended is closed, share takes the terminal back and returns.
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
			_ = syscall.Kill(-group, syscall.SIGCONT) // an error means that the group has just exited
		}
	}
}

// pass hands the terminal's foreground from one process group to another. It does nothing unless
// the first group is in the foreground.
func (t controllingTerminal) pass(from, to int) {
	if t.foreground() != from {
		return
	}
	// A background process may change the foreground group only while it blocks SIGTTOU.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var blocked, before unix.Sigset_t
	blocked.Val[0] = 1 << (syscall.SIGTTOU - 1)
	if unix.PthreadSigmask(unix.SIG_BLOCK, &blocked, &before) == nil {
		_ = unix.IoctlSetPointerInt(int(t), unix.TIOCSPGRP, to) // an error means that the terminal or the group is gone
		_ = unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil)
	}
}

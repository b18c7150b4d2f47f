package main

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// killWithParent has the kernel kill a command when the thread that starts it ends, also by kill
// -9.
func killWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

// ownGroup has a command and its children run in a process group of their own. Call it after
// killWithParent.
func ownGroup(cmd *exec.Cmd) { cmd.SysProcAttr.Setpgid = true }

// refuseSuspension keeps job control, such as Ctrl-Z, from suspending this program until allow is
// called. A command in a group of its own would go on while nobody renews its lock. The signals are
// caught and dropped, because the command would inherit ignored ones.
func refuseSuspension() (allow func()) {
	dropped := make(chan os.Signal, 1)
	signal.Notify(dropped, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
	return func() { signal.Stop(dropped) }
}

// signalGroup sends a signal to a command, and to its children if they are in a group of their own.
// Errors are ignored: the processes have just ended, or belong to another user.
func signalGroup(cmd *exec.Cmd, s syscall.Signal) {
	if cmd.SysProcAttr.Setpgid {
		_ = syscall.Kill(-cmd.Process.Pid, s)
	} else {
		_ = cmd.Process.Signal(s)
	}
}

// groupRuns reports whether a process still runs in the own group of a command that has ended.
// Zombies do not count: in a container there may be no process that ever removes them.
func groupRuns(cmd *exec.Cmd) bool {
	group := cmd.Process.Pid
	if !cmd.SysProcAttr.Setpgid || errors.Is(syscall.Kill(-group, 0), syscall.ESRCH) {
		return false
	}
	// The second look finds a process that was started during the first one.
	zombies := onlyZombies(group)
	return len(zombies) == 0 || !slices.Equal(zombies, onlyZombies(group))
}

// onlyZombies returns the visible processes of a group if all of them are zombies, or else nil.
func onlyZombies(group int) (zombies []string) {
	const state, processGroup, threads = 0, 2, 17  // fields after the name, see proc_pid_stat(5)
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file) // an error: the process has just been removed
		fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
		if len(fields) <= threads || fields[processGroup] != strconv.Itoa(group) {
			continue
		}
		if fields[state] != "Z" || fields[threads] != "1" { // the state is that of the first thread
			return nil
		}
		zombies = append(zombies, file)
	}
	return zombies
}

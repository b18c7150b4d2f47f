package main

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// hasOwnGroup is true because the command runs in its own process group. Signals that a terminal
// sends to this program therefore do not reach the command.
const hasOwnGroup = true

// processGroup is a command together with its child processes. The kernel kills them all when this
// program exits, even if this program is killed with SIGKILL.
//
// To achieve this, the program holds both ends of a pipe. When one end is closed, the kernel sends
// a signal to the owner of the other end; see O_ASYNC, F_SETOWN and F_SETSIG in fcntl(2). The
// process group is made the owner of both ends, and the signal is set to SIGKILL. A watchdog
// process would be less reliable, because it could be killed together with this program.
type processGroup struct {
	cmd      *exec.Cmd
	pipe     [2]int
	terminal controllingTerminal
	dropped  chan os.Signal
}

// groupLeaderName is os.Args[0] of a process that execIfGroupLeader turns into the command.
const groupLeaderName = "kvorum-lock-command"

// startGroup starts a command in a new process group. The caller must close the group.
func startGroup(cmd *exec.Cmd) (*processGroup, error) {
	g := &processGroup{cmd: cmd, dropped: make(chan os.Signal, 1)}
	// The child inherits the pipe directly. cmd.ExtraFiles would overwrite file descriptors that
	// the user passes to the command.
	if err := syscall.Pipe(g.pipe[:]); err != nil {
		return nil, fmt.Errorf("create a pipe: %w", err)
	}
	// If job control suspended this program, the command would keep running while nobody renews its
	// lock. So catch and drop the stop signals. They must not be ignored instead, because the
	// command would inherit that setting.
	signal.Notify(g.dropped, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)
	cmd.Args = append([]string{
		groupLeaderName, strconv.Itoa(g.pipe[0]), strconv.Itoa(g.pipe[1]), cmd.Path,
	}, cmd.Args...)
	cmd.Path, cmd.SysProcAttr = "/proc/self/exe", &syscall.SysProcAttr{Setpgid: true}
	g.terminal = openControllingTerminal()
	g.terminal.giveAtStart(cmd)
	if err := cmd.Start(); err != nil {
		g.close()
		return nil, err
	}
	syscall.CloseOnExec(g.pipe[0])
	syscall.CloseOnExec(g.pipe[1])
	return g, nil
}

// execIfGroupLeader returns at once unless this process was started by startGroup. In that case it
// makes the new process group the owner of the pipe, and then replaces this process with the
// command. The child has to do this, because the parent could set the owner only after the command
// has started, and might be killed before then.
func execIfGroupLeader() {
	if len(os.Args) < 5 || os.Args[0] != groupLeaderName {
		return
	}
	path, args := os.Args[3], os.Args[4:]
	err := errors.Join(killGroupOnClose(os.Args[1]), killGroupOnClose(os.Args[2]))
	if err == nil {
		err = syscall.Exec(path, args, os.Environ())
	}
	fmt.Fprintf(os.Stderr, "kvorum: start %s: %s\n", path, oneLine(err))
	os.Exit(exitFailed)
}

func killGroupOnClose(descriptor string) error {
	fd, err := strconv.Atoi(descriptor)
	if err != nil {
		return err
	}
	for _, setting := range [][2]int{
		{unix.F_SETOWN, -os.Getpid()},
		{unix.F_SETSIG, int(unix.SIGKILL)},
		{unix.F_SETFL, unix.O_ASYNC},
		{unix.F_SETFD, unix.FD_CLOEXEC},
	} {
		if _, err := unix.FcntlInt(uintptr(fd), setting[0], setting[1]); err != nil {
			return os.NewSyscallError("fcntl", err)
		}
	}
	return nil
}

// wait waits for the command itself, and lets it use the terminal meanwhile.
func (g *processGroup) wait() error {
	var sharing sync.WaitGroup
	defer sharing.Wait()
	ended := make(chan struct{})
	defer close(ended)
	if g.terminal != noTerminal {
		sharing.Go(func() { g.terminal.share(g.cmd.Process.Pid, ended) })
	}
	return g.cmd.Wait()
}

// close kills the processes that are left.
func (g *processGroup) close() {
	signal.Stop(g.dropped)
	for _, fd := range []int{g.pipe[0], g.pipe[1], int(g.terminal)} {
		_ = syscall.Close(fd) // fails only if there is no terminal
	}
}

// signal sends a signal to all processes. Errors are ignored: the processes have just ended, or
// belong to another user.
func (g *processGroup) signal(s syscall.Signal) {
	_ = syscall.Kill(-g.cmd.Process.Pid, s)
	if asksToEnd(s) { // continue stopped processes, so that they can handle the signal
		_ = syscall.Kill(-g.cmd.Process.Pid, syscall.SIGCONT)
	}
}

// runs reports whether a process still runs after the command has ended. Zombies do not count: in a
// container there may be no process that ever removes them.
func (g *processGroup) runs() bool {
	group := g.cmd.Process.Pid
	if errors.Is(syscall.Kill(-group, 0), syscall.ESRCH) {
		return false
	}
	// Scan twice, to find a process that was started during the first scan.
	zombies := onlyZombies(group)
	return len(zombies) == 0 || !slices.Equal(zombies, onlyZombies(group))
}

// onlyZombies returns the visible processes of a group if all of them are zombies, or else nil.
func onlyZombies(group int) (zombies []string) {
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		p := readProcess(file)
		if p.group != strconv.Itoa(group) {
			continue
		}
		if p.state != "Z" || p.threads != "1" { // the state describes only the main thread; other threads may still run
			return nil
		}
		zombies = append(zombies, file)
	}
	return zombies
}

type processStatus struct{ state, group, threads string }

// readProcess reads a file of proc_pid_stat(5). The result is empty if the process is gone.
func readProcess(file string) processStatus {
	const state, group, threads = 0, 2, 17 // fields after the name
	text, _ := os.ReadFile(file)
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) <= threads {
		return processStatus{}
	}
	return processStatus{fields[state], fields[group], fields[threads]}
}

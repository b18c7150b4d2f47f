package cluster

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kvorum/kvorum/internal/testkit/process"
)

// Node is one server process.
type Node struct {
	Address  string // for clients
	profiler string // address of the profiling server that testdata/profiler.go adds to kvorum
	*process.Process
}

// Start starts the process and does not wait until it is ready. It is killed when ctx ends, and by
// the kernel if this program dies.
func (n *Node) Start(ctx context.Context) error {
	if err := n.Process.Start(); err != nil {
		return err
	}
	context.AfterFunc(ctx, n.Kill)
	return nil
}

// Kill sends SIGKILL and waits for the end of the process, if there is one.
func (n *Node) Kill() { _ = n.Close() } // CheckAlive reports a process that has ended by itself

// ResidentBytes returns the resident memory of the running process, and the part of it that
// consists of mapped files. The kernel can reclaim that part when it needs memory.
func (n *Node) ResidentBytes() (all, files int, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", n.Pid()))
	if err != nil {
		return 0, 0, err
	}
	_, err = fmt.Sscan(string(text), new(int), &all, &files)
	return all * os.Getpagesize(), files * os.Getpagesize(), err
}

// OpenFiles counts the files and connections of the running process.
func (n *Node) OpenFiles() (int, error) {
	files, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.Pid()))
	return len(files), err
}

// CPU returns the CPU time of the running process.
func (n *Node) CPU() time.Duration { return ProcessCPU(n.Pid()) }

// ProcessCPU returns the user and system CPU time of a process, or 0 if the process has exited.
func ProcessCPU(pid int) time.Duration {
	// Read the process's CPU clock, with the id that clock_getcpuclockid(3) would return. /proc
	// counts in steps of 10 ms, which is too coarse for a short round.
	var t unix.Timespec
	_ = unix.ClockGettime(int32(^pid<<3|2), &t)
	return time.Duration(t.Nano())
}

// MachineWritten returns how many kilobytes the host has written to its disks. The counter of a
// process would leave out what the file system writes for an fsync.
func MachineWritten() (kilobytes int, err error) {
	text, err := os.ReadFile("/proc/vmstat")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), "pgpgout ")
	_, err = fmt.Sscan(rest, &kilobytes)
	return kilobytes, err
}

// MachineIdle returns for how long the CPUs have had nothing to do, all added up.
func MachineIdle() (time.Duration, error) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	var busy, idle, waitingForDisk time.Duration
	_, err = fmt.Sscanf(string(text), "cpu %d %d %d %d %d", &busy, &busy, &busy, &idle, &waitingForDisk)
	return (idle + waitingForDisk) * 10 * time.Millisecond, err
}

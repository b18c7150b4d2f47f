package process

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// KilledWithParent makes the kernel kill the process when this one dies, so that a test leaves no
// nodes behind. It also puts the process into its own group, so that Ctrl-C in the terminal does
// not send it an additional SIGINT.
func KilledWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
}

// stopped returns nil if all threads of a process are stopped, else the reason.
func stopped(pid int) error {
	tasks, err := filepath.Glob(filepath.Join("/proc", strconv.Itoa(pid), "task", "*", "stat"))
	if err != nil || len(tasks) == 0 {
		return errors.Join(errors.New("no tasks to be seen"), err)
	}
	for _, task := range tasks {
		text, err := os.ReadFile(task)
		if err != nil {
			return err
		}
		// The name before the state can contain any other characters.
		_, state, ok := bytes.Cut(text, []byte(") "))
		if !ok || state[0] != 'T' {
			return fmt.Errorf("%s: state %.1s", task, state)
		}
	}
	return nil
}

// ticksPerSecond is the unit of CPU times in /proc, fixed for user space.
const ticksPerSecond = 100

// resources returns the memory that a process has in use, and the CPU time since its start.
func resources(pid int) (memory int64, used time.Duration, err error) {
	directory := filepath.Join("/proc", strconv.Itoa(pid))
	pages, err := os.ReadFile(filepath.Join(directory, "statm"))
	if err != nil {
		return 0, 0, err
	}
	text, err := os.ReadFile(filepath.Join(directory, "stat"))
	if err != nil {
		return 0, 0, err
	}
	// The name before the state can contain any other characters.
	_, state, _ := bytes.Cut(text, []byte(") "))
	sizes, times := strings.Fields(string(pages)), strings.Fields(string(state))
	if len(sizes) < 2 || len(times) < 13 {
		return 0, 0, fmt.Errorf("%s has an unknown format", directory)
	}
	resident, err := strconv.ParseInt(sizes[1], 10, 64)
	user, err1 := strconv.ParseInt(times[11], 10, 64)
	system, err2 := strconv.ParseInt(times[12], 10, 64)
	return resident * int64(os.Getpagesize()), time.Duration(user+system) * time.Second / ticksPerSecond,
		errors.Join(err, err1, err2)
}

// Descendants returns the children of a process, their children, and so on.
func Descendants(pid int) []int {
	children := map[int][]int{}
	files, _ := filepath.Glob("/proc/[0-9]*/stat") // fails only for a malformed pattern
	for _, file := range files {
		text, _ := os.ReadFile(file) // empty if the process has ended
		before, after, _ := strings.Cut(string(text), ") ")
		id, _, _ := strings.Cut(before, " ")
		var child, parent int
		var state string
		if _, err := fmt.Sscan(id+" "+after, &child, &state, &parent); err == nil {
			children[parent] = append(children[parent], child)
		}
	}
	all := children[pid]
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i]]...)
	}
	return all
}

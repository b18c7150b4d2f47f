//go:build !linux

package process

import (
	"errors"
	"syscall"
	"time"
)

// KilledWithParent only puts the process into its own group, because this system can do no more.
func KilledWithParent() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }

// stopped returns nil, because the state is not visible on this system: it assumes that SIGSTOP has
// worked.
func stopped(int) error { return nil }

func resources(int) (memory int64, used time.Duration, err error) {
	return 0, 0, errors.New("memory and CPU time of a process are read from /proc, which only Linux has")
}

// Descendants returns none, because they are not visible on this system.
func Descendants(int) []int { return nil }

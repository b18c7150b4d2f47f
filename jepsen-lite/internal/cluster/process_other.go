//go:build !linux

package cluster

import (
	"errors"
	"os/exec"
	"time"
)

func killWithParent(*exec.Cmd) {}

// stopped returns nil, because the state is not visible on this system: it assumes that SIGSTOP has
// worked.
func stopped(int) error { return nil }

func resources(int) (memory int64, used time.Duration, err error) {
	return 0, 0, errors.New("memory and CPU time of a process are read from /proc, which only Linux has")
}

// descendants returns none, because they are not visible on this system.
func descendants(int) []int { return nil }

package faultfs

import (
	"bufio"
	"context"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// killCheckInterval is how often a blocked call checks whether its process is being killed.
const killCheckInterval = 20 * time.Millisecond

// waitFor returns the waiter for the program that made this call. It reads in /proc whether the
// program is being killed. The kernel reports only the first signal that interrupts a call, and Go
// programs often get harmless signals. Without this check, a process with a blocked call could not
// be killed, because its exit would wait for the reply to the call.
func waitFor(ctx context.Context) waiter {
	caller, ok := fuse.FromContext(ctx)
	return func(enough <-chan time.Time, until <-chan struct{}) bool {
		tick := time.NewTicker(killCheckInterval)
		defer tick.Stop()
		for {
			select {
			case <-enough:
				return true
			case <-until:
				return true
			case <-tick.C:
				if !ok || isBeingKilled(int(caller.Pid)) {
					return false
				}
			}
		}
	}
}

// isBeingKilled reports whether the thread has ended or has a pending SIGKILL.
func isBeingKilled(thread int) bool {
	status, err := os.Open("/proc/" + strconv.Itoa(thread) + "/status")
	if err != nil {
		return true
	}
	defer status.Close()
	for lines := bufio.NewScanner(status); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), ":")
		if name != "SigPnd" && name != "ShdPnd" {
			continue
		}
		pending, err := strconv.ParseUint(strings.TrimSpace(value), 16, 64)
		if err == nil && pending>>(syscall.SIGKILL-1)&1 == 1 {
			return true
		}
	}
	return false
}

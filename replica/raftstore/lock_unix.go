//go:build linux || darwin || freebsd || netbsd || openbsd || dragonfly

package raftstore

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"
)

const (
	lockTimeout = time.Second // how long to wait for the lock, since its holder may be about to exit
	lockPause   = 10 * time.Millisecond
)

// LockDirectory locks a node's data directory for this process, until unlock is called. It returns
// an error if another process has it.
func LockDirectory(path string) (unlock func() error, err error) {
	directory, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	err = syscall.EWOULDBLOCK
	end := time.Now().Add(lockTimeout)
	for ; errors.Is(err, syscall.EWOULDBLOCK) && time.Now().Before(end); time.Sleep(lockPause) {
		if err = syscall.Flock(int(directory.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err == nil {
			return directory.Close, nil
		}
	}
	if err != nil {
		directory.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf(
				"data directory %s is in use by another process: stop that one, or give this node another --data", path)
		}
	}
	// continue without a lock, because some network file systems do not support locks
	return func() error { return nil }, nil
}

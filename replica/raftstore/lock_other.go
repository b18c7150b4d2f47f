//go:build !(linux || darwin || freebsd || netbsd || openbsd || dragonfly)

package raftstore

// LockDirectory does nothing: this system has no such locks.
func LockDirectory(string) (unlock func() error, err error) { return func() error { return nil }, nil }

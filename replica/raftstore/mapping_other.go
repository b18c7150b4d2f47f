//go:build !linux

package raftstore

// releaseMapped does nothing on this system.
func releaseMapped(uintptr, int64) error { return nil }

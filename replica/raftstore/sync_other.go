//go:build !linux

package raftstore

import "os"

// syncData makes content and size of the file durable.
func syncData(f *os.File) error { return f.Sync() }

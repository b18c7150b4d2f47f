package raftstore

import (
	"os"
	"syscall"
)

// syncData makes content and size of the file durable, but not its times, which would take another
// write.
func syncData(f *os.File) error {
	for {
		if err := syscall.Fdatasync(int(f.Fd())); err != syscall.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

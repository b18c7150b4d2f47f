package raftstore

import "syscall"

// releaseMapped drops the pages of a shared mapping of a file. The next access maps them again.
func releaseMapped(address uintptr, bytes int64) error {
	if _, _, errno := syscall.Syscall(syscall.SYS_MADVISE, address, uintptr(bytes), syscall.MADV_DONTNEED); errno != 0 {
		return errno
	}
	return nil
}

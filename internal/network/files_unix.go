//go:build unix

package network

import "syscall"

// OpenFiles is the limit of open files and connections of this process; 0 if it is not known. The
// Go runtime has raised the soft limit to the hard one before.
func OpenFiles() uint64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return uint64(limit.Cur) // signed on some systems
}

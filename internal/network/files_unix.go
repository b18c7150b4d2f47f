//go:build unix

package network

import "syscall"

// OpenFiles returns this process's limit on open files and connections, or 0 if it is unknown. The
// Go runtime has already raised the soft limit to the hard limit at startup.
func OpenFiles() uint64 {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return 0
	}
	return uint64(limit.Cur) // signed on some systems
}

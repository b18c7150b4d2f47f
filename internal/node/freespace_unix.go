//go:build linux || darwin

package node

import "syscall"

// freeSpace is how many bytes this process may still write to the file system of a directory.
func freeSpace(directory string) (bytes uint64, known bool) {
	var disk syscall.Statfs_t
	// some file systems do not report their size
	if err := syscall.Statfs(directory, &disk); err != nil || disk.Blocks == 0 {
		return 0, false
	}
	return disk.Bavail * uint64(disk.Bsize), true
}

package memdir

import "syscall"

// writableBytes is the free space in a directory, or 0 if this user cannot write there.
func writableBytes(dir string) uint64 {
	const write = 2 // W_OK of access(2)
	var fs syscall.Statfs_t
	if syscall.Access(dir, write) != nil || syscall.Statfs(dir, &fs) != nil {
		return 0
	}
	return fs.Bavail * uint64(fs.Bsize)
}

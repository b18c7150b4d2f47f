package journal

import (
	"os"

	"golang.org/x/sys/unix"
)

const directFlags = unix.O_DIRECT | unix.O_DSYNC

// prepareCache turns off read-ahead, which would race with direct writes. It also evicts the file
// from the page cache, because a newly created file is cached in large pages, which make small
// writes slow.
func prepareCache(f *os.File) {
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_RANDOM)
	_ = unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
}

// syncData syncs the file's data but not its timestamps, which would cost another disk write.
func syncData(f *os.File) error {
	for {
		if err := unix.Fdatasync(int(f.Fd())); err != unix.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

package faultfs

import (
	"errors"
	"os"
	"syscall"
	"time"
)

// waiter blocks a file system call until the channel time delivers a value or the channel until is
// closed. Either channel may be nil. It returns false if the calling program is being killed.
type waiter func(time <-chan time.Time, until <-chan struct{}) bool

// fsync makes everything durable that was unsynced in a file or directory when the call began.
func (v *volume) fsync(n *inode, hold waiter) error {
	v.mu.Lock()
	changes, names, f, released := n.file.dropped+int64(len(n.file.pending)), v.lastName, v.faults, v.released
	if f.StallFsync {
		v.counters.Stalled++
	}
	v.mu.Unlock()
	if f.StallFsync && !hold(nil, released) {
		return syscall.EINTR
	}
	if f.SlowFsync > 0 {
		if !hold(time.After(f.SlowFsync), nil) {
			return syscall.EINTR
		}
		v.mu.Lock()
		v.counters.Delayed++
		v.mu.Unlock()
	}
	bytes, err := v.fsyncOutcome(n, changes)
	if err != nil || bytes < 0 {
		return err
	}
	err = v.spendDiskTime(bytes)
	if !v.powered() { // the power may have been cut during the call
		hold(nil, nil)
		return syscall.EINTR
	}
	if err != nil {
		return err
	}
	return v.makeDurable(n, changes, names)
}

// fsyncOutcome returns the number of bytes that the fsync must write, or a negative number if the
// fsync lies, or the error that the fsync returns.
func (v *volume) fsyncOutcome(n *inode, changes int64) (bytes int64, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	due := n.file.due(changes)
	switch {
	case v.faults.FailFsyncs:
		v.counters.FsyncErrors++
		if v.faults.ForgetOnEIO && due > 0 {
			v.counters.Forgotten += int64(due)
			n.file.dropPending(due)
			n.file.forgot = true
		}
		return 0, syscall.EIO
	case v.faults.LyingFsync:
		if due > 0 || (n.directory && v.hasPendingNames(n)) {
			v.counters.Lied++
		}
		return -1, nil
	}
	for _, c := range n.file.pending[:due] {
		bytes += int64(len(c.bytes))
	}
	if bytes > 0 && v.fsyncsUntilCut > 0 && v.powered() {
		if v.fsyncsUntilCut--; v.fsyncsUntilCut == 0 {
			close(v.off)
		}
	}
	return bytes, nil
}

// spendDiskTime waits as long as a real disk needs to write the bytes, before any of them is
// durable. So a power cut in the middle of an fsync finds them unsynced. It does not sync the
// backing files, because the host itself keeps its power.
func (v *volume) spendDiskTime(bytes int64) error {
	f, err := os.CreateTemp(v.scratch, "time-")
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, min(max(bytes, sectorBytes), 16<<20)))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name()))
}

// makeDurable moves the changes to the backing directory.
func (v *volume) makeDurable(n *inode, changes int64, names uint64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.counters.Fsyncs++
	if n.directory {
		return v.makeDirectoryDurable(n, names)
	}
	return v.flush(n, n.file.due(changes))
}

// due returns how many of the file's first changes are still pending. changes is the number of
// changes to consider, counted from the creation of the file.
func (c *content) due(changes int64) int { return int(max(0, changes-c.dropped)) }

// hasPendingNames reports whether the directory has names that are not durable.
func (v *volume) hasPendingNames(directory *inode) bool {
	for _, c := range v.nameChanges {
		if c.oldDir == directory || c.newDir == directory {
			return true
		}
	}
	return false
}

func (v *volume) powered() bool {
	select {
	case <-v.off:
		return false
	default:
		return true
	}
}

package vm

import (
	"math"
	"time"

	"github.com/kvorum/kvorum/sim/internal/disk"
)

// While a goroutine waits for the disk, the others must go on. A slow system call would stop all of
// them. Instead, the simulator tells the program how long the call takes; the changed runtime (see
// package build) lets the goroutine sleep for this time and then repeats the call.

// syncBegin begins a sync: (fd) -> nanoseconds to wait, by the machine's clock, before calling
// fd_sync.
func (k *kernel) syncBegin(_ Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	if d == nil || d.file == nil {
		return 0
	}
	d.file.BeginSync()
	return uint64(k.diskDelay(d.file, disk.Sync, 0))
}

// diskDelay is the duration of a disk access by the machine's own clock.
func (k *kernel) diskDelay(f *disk.File, kind disk.Kind, bytes int) time.Duration {
	if k.config.DiskDelay == nil {
		return 0
	}
	wait := k.config.DiskDelay(kind, f.Path(), bytes)
	if wait <= 0 {
		return 0
	}
	return time.Duration(float64(wait) * k.config.Clock.Rate())
}

// waited is added to the descriptor of a read or write that has already waited.
const waited = 1 << 30

// busy is the error (EBUSY) that tells the program to wait. The number of microseconds is returned
// in place of the number of bytes. No other call returns this error.
const busy = 10

// descriptor splits the descriptor argument of a read or write.
func (k *kernel) descriptor(a uint64) (d *descriptor, hasWaited bool) {
	return k.fds.get(u32(a) &^ waited), u32(a)&waited != 0
}

// mustWait reports whether a read or write must wait first. If so, it writes the waiting time to
// the address for the number of bytes.
func (k *kernel) mustWait(mem Memory, count uint64, f *disk.File, kind disk.Kind, bytes int) bool {
	wait := k.diskDelay(f, kind, bytes)
	if wait <= 0 {
		return false
	}
	mem.WriteUint32(u32(count), uint32(min((wait+time.Microsecond-1)/time.Microsecond, math.MaxUint32)))
	k.detail = uint64(wait)
	return true
}

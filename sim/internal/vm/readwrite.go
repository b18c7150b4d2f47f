package vm

import (
	"math"
	"time"

	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/kvorum/kvorum/sim/internal/vnet"
	"github.com/zeebo/xxh3"
)

// vector returns the first buffer of a list. Go never uses more than one.
func vector(mem Memory, list, count uint64) ([]byte, bool) {
	if u32(count) != 1 {
		return nil, u32(count) == 0
	}
	pointer, ok := mem.ReadUint32(u32(list))
	if !ok {
		return nil, false
	}
	length, ok := mem.ReadUint32(u32(list) + 4)
	if !ok {
		return nil, false
	}
	return mem.Read(pointer, length)
}

func (k *kernel) pread(mem Memory, a []uint64) uint64 {
	d, hasWaited := k.descriptor(a[0])
	b, ok := vector(mem, a[1], a[2])
	switch {
	case d == nil || d.file == nil:
		return uint64(disk.EBADF)
	case !ok:
		return fault
	case !hasWaited && k.mustWait(mem, a[4], d.file, disk.Read, len(b)):
		return busy
	}
	n, errno := d.file.ReadAt(b, int64(a[3]))
	k.detail = xxh3.Hash(b[:n])
	mem.WriteUint32(u32(a[4]), uint32(n))
	return uint64(errno)
}

func (k *kernel) pwrite(mem Memory, a []uint64) uint64 {
	d, hasWaited := k.descriptor(a[0])
	b, ok := vector(mem, a[1], a[2])
	switch {
	case d == nil || d.file == nil:
		return uint64(disk.EBADF)
	case !ok:
		return fault
	case !hasWaited && k.mustWait(mem, a[4], d.file, disk.Write, len(b)):
		return busy
	}
	k.detail = xxh3.Hash(b)
	n, errno := d.file.WriteAt(b, int64(a[3]))
	mem.WriteUint32(u32(a[4]), uint32(n))
	return uint64(errno)
}

func (k *kernel) fdRead(mem Memory, a []uint64) uint64 {
	d, hasWaited := k.descriptor(a[0])
	b, ok := vector(mem, a[1], a[2])
	var n int
	var errno uint64
	switch {
	case d == nil:
		return uint64(disk.EBADF)
	case !ok:
		return fault
	case d.stream: // an empty standard input
	case d.end != nil:
		var e vnet.Errno
		n, e = d.end.Read(b)
		errno = uint64(e)
	case d.file != nil && !hasWaited && k.mustWait(mem, a[3], d.file, disk.Read, len(b)):
		return busy
	case d.file != nil:
		var e disk.Errno
		n, e = d.file.ReadAt(b, d.offset)
		errno = uint64(e)
		d.offset += int64(n)
	default:
		return uint64(disk.EBADF)
	}
	k.detail = xxh3.Hash(b[:n])
	mem.WriteUint32(u32(a[3]), uint32(n))
	return errno
}

func (k *kernel) fdWrite(mem Memory, a []uint64) uint64 {
	d, hasWaited := k.descriptor(a[0])
	b, ok := vector(mem, a[1], a[2])
	n := len(b)
	var errno uint64
	switch {
	case d == nil:
		return uint64(disk.EBADF)
	case !ok:
		return fault
	case d.stream:
		k.output(u32(a[0]), b)
	case d.end != nil:
		k.detail = xxh3.Hash(b)
		var e vnet.Errno
		n, e = d.end.Write(b, k.now)
		errno = uint64(e)
	case d.file != nil && !hasWaited && k.mustWait(mem, a[3], d.file, disk.Write, len(b)):
		return busy
	case d.file != nil:
		k.detail = xxh3.Hash(b)
		if d.appends {
			d.offset = d.file.Info().Size
		}
		var e disk.Errno
		n, e = d.file.WriteAt(b, d.offset)
		errno = uint64(e)
		d.offset += int64(n)
	default:
		return uint64(disk.EBADF)
	}
	mem.WriteUint32(u32(a[3]), uint32(n))
	return errno
}

func (k *kernel) seek(mem Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	if d == nil || d.file == nil {
		return uint64(disk.EBADF)
	}
	const current, end = 1, 2
	offset := int64(a[1])
	switch u32(a[2]) {
	case current:
		offset += d.offset
	case end:
		offset += d.file.Info().Size
	}
	if offset < 0 {
		return invalid
	}
	d.offset = offset
	mem.WriteUint64(u32(a[3]), uint64(offset))
	return 0
}

func (k *kernel) filestatSetSize(_ Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	if d == nil || d.file == nil {
		return uint64(disk.EBADF)
	}
	return uint64(d.file.Truncate(int64(a[1])))
}

func (k *kernel) sync(_ Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	if d == nil || d.file == nil {
		return uint64(disk.EBADF)
	}
	return uint64(d.file.Sync())
}

// While one goroutine waits for the disk, the other goroutines must continue, but a blocking system
// call would stop all of them. So the simulator only tells the program how long the call takes. The
// modified runtime (see package build) puts the goroutine to sleep for that time and then repeats
// the call.

// syncBegin implements sync_begin(fd). It returns how many nanoseconds, by the VM's clock, the
// program must wait before it calls fd_sync.
func (k *kernel) syncBegin(_ Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	if d == nil || d.file == nil {
		return 0
	}
	d.file.BeginSync()
	return uint64(k.diskDelay(d.file, disk.Sync, 0))
}

// diskDelay is the duration of a disk access by the VM's own clock.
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

// waited is a bit that the program sets in the descriptor argument when it repeats a read or write
// after waiting.
const waited = 1 << 30

// busy is the error (EBUSY) that tells the program to wait. The call then returns the number of
// microseconds to wait instead of the number of bytes. The error is used for nothing else.
const busy = 10

// descriptor splits the descriptor argument of a read or write into the descriptor and the bit
// waited.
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

package vm

import (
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

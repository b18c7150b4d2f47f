package vm

import (
	"encoding/binary"

	"github.com/kvorum/kvorum/sim/internal/disk"
	"github.com/zeebo/xxh3"
)

// path reads a path argument. It is relative to the root directory or to an open directory.
func (k *kernel) path(mem Memory, fd, pointer, length uint64) (string, disk.Errno) {
	d := k.fds.get(u32(fd))
	if d == nil || (!d.preopen && d.file == nil) {
		return "", disk.EBADF
	}
	b, ok := mem.Read(u32(pointer), u32(length))
	if !ok {
		return "", fault
	}
	k.detail = xxh3.Hash(b)
	if d.file != nil {
		return d.file.Path() + "/" + string(b), 0
	}
	return string(b), 0
}

func (k *kernel) pathOpen(mem Memory, a []uint64) uint64 {
	name, errno := k.path(mem, a[0], a[2], a[3])
	if errno != 0 {
		return uint64(errno)
	}
	const create, directory, exclusive, truncate, appends = 1, 2, 4, 8, 1
	o := u32(a[4])
	f, errno := k.config.Disk.Open(name, disk.Open{
		Create:        o&create != 0,
		DirectoryOnly: o&directory != 0,
		Exclusive:     o&exclusive != 0,
		Truncate:      o&truncate != 0,
	})
	if errno != 0 {
		return uint64(errno)
	}
	mem.WriteUint32(u32(a[8]), k.fds.add(descriptor{file: f, appends: u32(a[7])&appends != 0}))
	return 0
}

func (k *kernel) fdClose(_ Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	switch {
	case d == nil:
		return uint64(disk.EBADF)
	case d.listener != nil:
		d.listener.Close()
	case d.end != nil:
		d.end.Close(k.now)
	case d.dialing != nil:
		d.dialing.Cancel()
	}
	k.fds.remove(u32(a[0]))
	return 0
}

func (k *kernel) fdstatGet(mem Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	if d == nil {
		return uint64(disk.EBADF)
	}
	var b [24]byte
	b[0] = d.kind()
	binary.LittleEndian.PutUint16(b[2:], d.flags)
	for i := 8; i < len(b); i++ {
		b[i] = 0xff // all permissions
	}
	mem.Write(u32(a[1]), b[:])
	return 0
}

func (k *kernel) fdstatSetFlags(_ Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	if d == nil {
		return uint64(disk.EBADF)
	}
	d.flags = uint16(u32(a[1]))
	return 0
}

func (k *kernel) prestatGet(mem Memory, a []uint64) uint64 {
	if u32(a[0]) != rootFD {
		return uint64(disk.EBADF)
	}
	mem.WriteUint32(u32(a[1]), 0)
	mem.WriteUint32(u32(a[1])+4, 1)
	return 0
}

func (k *kernel) prestatName(mem Memory, a []uint64) uint64 {
	if u32(a[0]) != rootFD {
		return uint64(disk.EBADF)
	}
	mem.Write(u32(a[1]), []byte("/"))
	return 0
}

// putInfo writes a filestat. All times are 0, because kvorum does not use them.
func (k *kernel) putInfo(mem Memory, at uint32, i disk.Info) uint64 {
	var b [64]byte
	binary.LittleEndian.PutUint64(b[8:], i.Inode)
	b[16] = fileType(i.Directory)
	b[24] = 1
	binary.LittleEndian.PutUint64(b[32:], uint64(i.Size))
	if !mem.Write(at, b[:]) {
		return fault
	}
	k.detail += uint64(i.Size)
	return 0
}

func fileType(directory bool) byte {
	if directory {
		return 3
	}
	return 4
}

func (k *kernel) filestatGet(mem Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	switch {
	case d == nil:
		return uint64(disk.EBADF)
	case d.file != nil:
		return k.putInfo(mem, u32(a[1]), d.file.Info())
	}
	var b [64]byte
	b[16] = d.kind()
	mem.Write(u32(a[1]), b[:])
	return 0
}

func (k *kernel) pathStat(mem Memory, a []uint64) uint64 {
	name, errno := k.path(mem, a[0], a[2], a[3])
	if errno != 0 {
		return uint64(errno)
	}
	info, errno := k.config.Disk.Stat(name)
	if errno != 0 {
		return uint64(errno)
	}
	return k.putInfo(mem, u32(a[4]), info)
}

func (k *kernel) mkdir(mem Memory, a []uint64) uint64 {
	name, errno := k.path(mem, a[0], a[1], a[2])
	if errno != 0 {
		return uint64(errno)
	}
	return uint64(k.config.Disk.Mkdir(name))
}

func (k *kernel) rmdir(mem Memory, a []uint64) uint64 {
	name, errno := k.path(mem, a[0], a[1], a[2])
	if errno != 0 {
		return uint64(errno)
	}
	return uint64(k.config.Disk.Remove(name, true))
}

func (k *kernel) unlink(mem Memory, a []uint64) uint64 {
	name, errno := k.path(mem, a[0], a[1], a[2])
	if errno != 0 {
		return uint64(errno)
	}
	return uint64(k.config.Disk.Remove(name, false))
}

func (k *kernel) rename(mem Memory, a []uint64) uint64 {
	from, errno := k.path(mem, a[0], a[1], a[2])
	if errno != 0 {
		return uint64(errno)
	}
	to, errno := k.path(mem, a[3], a[4], a[5])
	if errno != 0 {
		return uint64(errno)
	}
	return uint64(k.config.Disk.Rename(from, to))
}

// readdir implements fd_readdir(fd, buffer, bytes, cookie, result). If the buffer is too small, the
// last entry is truncated, as WASI requires.
func (k *kernel) readdir(mem Memory, a []uint64) uint64 {
	d := k.fds.get(u32(a[0]))
	if d == nil || d.file == nil {
		return uint64(disk.EBADF)
	}
	entries, errno := d.file.Entries()
	if errno != 0 {
		return uint64(errno)
	}
	var b []byte
	for i := a[3]; i < uint64(len(entries)) && len(b) < int(u32(a[2])); i++ {
		e := entries[i]
		b = binary.LittleEndian.AppendUint64(b, i+1)
		b = binary.LittleEndian.AppendUint64(b, e.Inode)
		b = binary.LittleEndian.AppendUint32(b, uint32(len(e.Name)))
		b = append(b, fileType(e.Directory), 0, 0, 0)
		b = append(b, e.Name...)
	}
	b = b[:min(len(b), int(u32(a[2])))]
	k.detail = xxh3.Hash(b)
	mem.Write(u32(a[1]), b)
	mem.WriteUint32(u32(a[4]), uint32(len(b)))
	return 0
}

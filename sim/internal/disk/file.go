package disk

// File is an open file or directory.
type File struct {
	disk *Disk
	node *node
	path string
	// marks has one element for each sync that has begun and not ended: the number of changes,
	// counted since the file was created, that the sync must make durable.
	marks []uint64
}

// Open holds the flags for opening a file.
type Open struct {
	Create, Exclusive, Truncate, DirectoryOnly bool
}

// Open opens a file or directory.
func (d *Disk) Open(name string, o Open) (*File, Errno) {
	n, errno := d.find(name)
	switch {
	case errno == ENOENT && o.Create:
		directory, last, errno := d.parent(name)
		if errno != 0 {
			return nil, errno
		}
		if v := d.watch(Call{Kind: Create, Path: name}); v.Errno != 0 {
			return nil, v.Errno
		}
		n = d.newNode(false)
		directory.set(last, n)
	case errno != 0:
		return nil, errno
	case o.Create && o.Exclusive:
		return nil, EEXIST
	case o.DirectoryOnly && !n.directory:
		return nil, ENOTDIR
	}
	f := &File{disk: d, node: n, path: name}
	if o.Truncate && !n.directory && len(n.data) > 0 {
		if errno := f.Truncate(0); errno != 0 {
			return nil, errno
		}
	}
	return f, 0
}

// Info describes the open file.
func (f *File) Info() Info { return f.node.info() }

// Path is the name by which the file was opened.
func (f *File) Path() string { return f.path }

// Entries lists an open directory, sorted by name.
func (f *File) Entries() ([]Entry, Errno) {
	if !f.node.directory {
		return nil, ENOTDIR
	}
	return f.node.entries(), 0
}

// ReadAt reads into p and returns the number of bytes, which is 0 at the end of the file.
func (f *File) ReadAt(p []byte, offset int64) (int, Errno) {
	if f.node.directory {
		return 0, EISDIR
	}
	v := f.disk.watch(Call{Kind: Read, Path: f.path, Offset: offset, Bytes: len(p)})
	if v.Errno != 0 {
		return 0, v.Errno
	}
	if offset < 0 {
		return 0, EINVAL
	}
	n := 0
	if offset < int64(len(f.node.data)) {
		n = copy(v.short(p), f.node.data[offset:])
	}
	if v.Alter != nil {
		v.Alter(p[:n])
	}
	return n, 0
}

// short returns the part of p that a call with this verdict reads or writes.
func (v Verdict) short(p []byte) []byte {
	if v.Short > 0 && v.Short < len(p) {
		return p[:v.Short]
	}
	return p
}

// WriteAt writes p to the cache. A write that fails may have written a part of p.
func (f *File) WriteAt(p []byte, offset int64) (int, Errno) {
	if f.node.directory {
		return 0, EISDIR
	}
	if offset < 0 {
		return 0, EINVAL
	}
	v := f.disk.watch(Call{Kind: Write, Path: f.path, Offset: offset, Bytes: len(p)})
	part := v.short(p)
	if v.Errno != 0 {
		part = p[:min(v.Partial, len(p))]
	}
	if len(part) > 0 {
		if errno := f.disk.reserve(f.node, max(0, offset+int64(len(part))-int64(len(f.node.data)))); errno != 0 {
			return 0, errno
		}
		f.write(part, offset, v)
	}
	if v.Errno != 0 {
		return 0, v.Errno
	}
	return len(part), 0
}

// write changes the cache. With Verdict.NotDurable the data never becomes durable; with
// Verdict.MisdirectTo it becomes durable at another offset.
func (f *File) write(p []byte, offset int64, v Verdict) {
	n := f.node
	n.data = resize(n.data, max(int64(len(n.data)), offset+int64(len(p))))
	copy(n.data[offset:], p)
	if v.MisdirectTo != nil {
		offset = *v.MisdirectTo
	}
	if !v.NotDurable {
		n.pending = append(n.pending, change{offset: offset, bytes: append([]byte(nil), p...)})
	}
}

// resize returns b with a new length. New bytes are 0.
func resize(b []byte, size int64) []byte {
	old := int64(len(b))
	if size <= old {
		return b[:size]
	}
	if size <= int64(cap(b)) {
		b = b[:size]
		clear(b[old:])
		return b
	}
	bigger := make([]byte, size, size+size/4)
	copy(bigger, b)
	return bigger
}

// Truncate sets the size of the file.
func (f *File) Truncate(size int64) Errno {
	if f.node.directory {
		return EISDIR
	}
	if size < 0 {
		return EINVAL
	}
	v := f.disk.watch(Call{Kind: Truncate, Path: f.path, Offset: size})
	if v.Errno != 0 {
		return v.Errno
	}
	if errno := f.disk.reserve(f.node, size-int64(len(f.node.data))); errno != 0 {
		return errno
	}
	f.node.data = resize(f.node.data, size)
	f.node.pending = append(f.node.pending, change{size: size})
	return 0
}

// BeginSync records which changes the next Sync must make durable. A sync takes time, and does not
// cover what is written between BeginSync and Sync.
func (f *File) BeginSync() { f.marks = append(f.marks, f.node.changes()) }

// changes is the number of changes since the file or directory was created.
func (n *node) changes() uint64 { return n.settled + uint64(len(n.pending)+len(n.renamed)) }

// due returns how many of the pending changes the current Sync makes durable: those before its
// BeginSync, or all if there was none. If several syncs have begun, the first one ends first.
func (f *File) due() int {
	mark := f.node.changes()
	if len(f.marks) > 0 {
		mark, f.marks = f.marks[0], f.marks[1:]
	}
	return int(max(mark, f.node.settled) - f.node.settled)
}

// Sync makes all changes before the matching BeginSync durable, or all changes if there was none.
func (f *File) Sync() Errno {
	due, n := f.due(), f.node
	if n.directory {
		return f.syncDirectory(due)
	}
	v := f.disk.watch(Call{Kind: Sync, Path: f.path})
	if v.Errno != 0 && !v.Dropped {
		return v.Errno
	}
	if v.Errno == 0 && !v.NotDurable {
		for _, c := range n.pending[:due] {
			n.durable = c.apply(n.durable)
		}
	}
	n.pending = append(n.pending[:0:0], n.pending[due:]...)
	n.settled += uint64(due)
	return v.Errno
}

func (c change) apply(b []byte) []byte {
	if c.bytes == nil {
		return resize(b, c.size)
	}
	b = resize(b, max(int64(len(b)), c.offset+int64(len(c.bytes))))
	copy(b[c.offset:], c.bytes)
	return b
}

func (f *File) syncDirectory(due int) Errno {
	v := f.disk.watch(Call{Kind: SyncDirectory, Path: f.path})
	if v.Errno != 0 || v.NotDurable {
		return v.Errno
	}
	n := f.node
	for _, r := range n.renamed[:due] {
		n.applyName(r)
	}
	n.renamed = append(n.renamed[:0:0], n.renamed[due:]...)
	n.settled += uint64(due)
	return 0
}

func (n *node) applyName(r naming) {
	if r.node == nil {
		delete(n.durableNames, r.name)
	} else {
		n.durableNames[r.name] = r.node
	}
}

// Errno is a WASI preview 1 error number; 0 is success.
type Errno uint32

// The error numbers that the simulator returns.
const (
	EAGAIN    Errno = 6
	EBADF     Errno = 8
	EEXIST    Errno = 20
	EINVAL    Errno = 28
	EIO       Errno = 29
	EISDIR    Errno = 31
	ENOENT    Errno = 44
	ENOSPC    Errno = 51
	ENOSYS    Errno = 52
	ENOTDIR   Errno = 54
	ENOTEMPTY Errno = 55
)

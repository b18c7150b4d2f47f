package disk

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// SectorBytes is the largest unit that a real disk writes completely or not at all when the power
// fails.
const SectorBytes = 512

// Disk is one simulated file system. It is not safe for concurrent use.
type Disk struct {
	// Capacity is the maximum size of all files together, in bytes; 0 means no limit. A write that
	// exceeds it fails with ENOSPC.
	Capacity int64
	// Watch, if set, is called before each access to the disk and decides its result.
	Watch func(Call) Verdict

	// Refused counts the calls that failed because of Capacity.
	Refused int64

	root *node
	next uint64
	used int64
}

// Call is one access of the program to the disk.
type Call struct {
	Kind   Kind
	Path   string // name by which the file was opened
	Offset int64
	Bytes  int
}

// Kind says what a call does.
type Kind uint8

// The kinds of calls that Watch gets.
const (
	Read Kind = iota
	Write
	Truncate
	Sync
	Create
	Rename
	Remove
	SyncDirectory
)

func (k Kind) String() string {
	return [...]string{"read", "write", "truncate", "sync", "create", "rename", "remove", "sync-directory"}[k]
}

// Kinds lists all kinds of calls.
func Kinds() (list []Kind) {
	for k := Read; k <= SyncDirectory; k++ {
		list = append(list, k)
	}
	return list
}

// Verdict is the result of a call. The zero value means that the call works normally.
type Verdict struct {
	Errno   Errno // not 0: the call fails with this error
	Partial int   // number of bytes that a failing write writes anyway
	// Maximum number of bytes that a successful read or write handles; the program must then ask
	// for the rest. 0 means all.
	Short int
	// Dropped makes a failing sync discard the changes, so that a later sync succeeds without
	// saving them. Linux behaves like this (known as fsyncgate).
	Dropped    bool
	NotDurable bool // a sync or write reports success, but its data never becomes durable
	// If set, a successful write becomes durable at this offset instead of its own.
	MisdirectTo *int64

	// Alter, if set, changes the bytes that a successful read returns; the file itself is
	// unchanged. For a read at the end of the file, p is empty.
	Alter func(p []byte)
}

// node is a file or a directory. The cache is what a running program sees; durable data survives a
// power loss.
type node struct {
	id        uint64
	directory bool

	data    []byte   // file: the cached bytes
	durable []byte   // file: the durable bytes
	pending []change // file: changes that lead from durable to data, oldest first
	settled uint64   // number of changes ever removed from pending or renamed
	gone    bool     // file: it has no name any more, so its bytes do not count as used

	names        map[string]*node // directory: the cached names
	durableNames map[string]*node // directory: the durable names
	renamed      []naming         // directory: from durableNames to names, oldest first
}

// change is a write at an offset, or a new size if bytes is nil.
type change struct {
	offset int64
	bytes  []byte
	size   int64 // only for a new size
}

// naming gives a name to a node, or removes the name if node is nil.
type naming struct {
	name string
	node *node
	// pair is the same number for the two changes of one rename. Within one directory, both changes
	// become durable together. If the rename is between two directories, syncing each directory
	// saves only that directory's change.
	pair int
}

// New returns an empty disk.
func New() *Disk {
	d := &Disk{}
	d.root = d.newNode(true)
	return d
}

func (d *Disk) newNode(directory bool) *node {
	d.next++
	n := &node{id: d.next, directory: directory}
	if directory {
		n.names, n.durableNames = map[string]*node{}, map[string]*node{}
	}
	return n
}

func (d *Disk) watch(c Call) Verdict {
	if d.Watch == nil {
		return Verdict{}
	}
	return d.Watch(c)
}

// split returns the parts of a path; the root has none.
func split(name string) []string {
	name = strings.TrimPrefix(path.Clean("/"+name), "/")
	if name == "" {
		return nil
	}
	return strings.Split(name, "/")
}

// find returns the node with this name, as a running program sees it.
func (d *Disk) find(name string) (*node, Errno) {
	n := d.root
	for _, part := range split(name) {
		if !n.directory {
			return nil, ENOTDIR
		}
		child, ok := n.names[part]
		if !ok {
			return nil, ENOENT
		}
		n = child
	}
	return n, 0
}

// parent returns the directory that contains name, and the last part of name.
func (d *Disk) parent(name string) (*node, string, Errno) {
	parts := split(name)
	if len(parts) == 0 {
		return nil, "", EINVAL
	}
	directory, errno := d.find(strings.Join(parts[:len(parts)-1], "/"))
	if errno != 0 {
		return nil, "", errno
	}
	if !directory.directory {
		return nil, "", ENOTDIR
	}
	return directory, parts[len(parts)-1], 0
}

func (n *node) set(name string, child *node) {
	if child == nil {
		delete(n.names, name)
	} else {
		n.names[name] = child
	}
	n.renamed = append(n.renamed, naming{name: name, node: child})
}

// Mkdir creates a directory.
func (d *Disk) Mkdir(name string) Errno {
	directory, last, errno := d.parent(name)
	if errno != 0 {
		return errno
	}
	if _, ok := directory.names[last]; ok {
		return EEXIST
	}
	if v := d.watch(Call{Kind: Create, Path: name}); v.Errno != 0 {
		return v.Errno
	}
	directory.set(last, d.newNode(true))
	return 0
}

// Remove removes a file or an empty directory. A file that is still open can be used until it is
// closed.
func (d *Disk) Remove(name string, directoryWanted bool) Errno {
	directory, last, errno := d.parent(name)
	if errno != 0 {
		return errno
	}
	n, ok := directory.names[last]
	switch {
	case !ok:
		return ENOENT
	case n.directory && !directoryWanted:
		return EISDIR
	case !n.directory && directoryWanted:
		return ENOTDIR
	case n.directory && len(n.names) > 0:
		return ENOTEMPTY
	}
	if v := d.watch(Call{Kind: Remove, Path: name}); v.Errno != 0 {
		return v.Errno
	}
	directory.set(last, nil)
	d.unlinked(n)
	return 0
}

// Rename moves a file or directory. A file or empty directory with the new name is replaced.
func (d *Disk) Rename(from, to string) Errno {
	oldDirectory, oldName, errno := d.parent(from)
	if errno != 0 {
		return errno
	}
	newDirectory, newName, errno := d.parent(to)
	if errno != 0 {
		return errno
	}
	n, ok := oldDirectory.names[oldName]
	if !ok {
		return ENOENT
	}
	old := newDirectory.names[newName]
	switch {
	case old == n:
		return 0
	case old != nil && old.directory && !n.directory:
		return EISDIR
	case old != nil && !old.directory && n.directory:
		return ENOTDIR
	case old != nil && old.directory && len(old.names) > 0:
		return ENOTEMPTY
	}
	if v := d.watch(Call{Kind: Rename, Path: to}); v.Errno != 0 {
		return v.Errno
	}
	d.next++
	pair := int(d.next)
	newDirectory.set(newName, n)
	newDirectory.renamed[len(newDirectory.renamed)-1].pair = pair
	oldDirectory.set(oldName, nil)
	oldDirectory.renamed[len(oldDirectory.renamed)-1].pair = pair
	if old != nil {
		d.unlinked(old)
	}
	return 0
}

// unlinked frees the space of a file that has lost its name.
func (d *Disk) unlinked(n *node) {
	if !n.gone {
		n.gone = true
		d.used -= int64(len(n.data))
	}
}

// reserve reserves space for a file that grows, or returns ENOSPC.
func (d *Disk) reserve(n *node, grown int64) Errno {
	switch {
	case n.gone || grown == 0:
		return 0
	case grown > 0 && d.Capacity > 0 && d.used+grown > d.Capacity:
		d.Refused++
		return ENOSPC
	}
	d.used += grown
	return 0
}

// Info describes a file or directory.
type Info struct {
	Inode     uint64
	Directory bool
	Size      int64
}

func (n *node) info() Info {
	return Info{Inode: n.id, Directory: n.directory, Size: int64(len(n.data))}
}

// Stat describes the file or directory with this name.
func (d *Disk) Stat(name string) (Info, Errno) {
	n, errno := d.find(name)
	if errno != 0 {
		return Info{}, errno
	}
	return n.info(), 0
}

// Entry is one name in a directory.
type Entry struct {
	Name string
	Info
}

// entries lists a directory sorted by name, because the iteration order of a Go map would make runs
// differ.
func (n *node) entries() []Entry {
	list := make([]Entry, 0, len(n.names))
	for _, name := range slices.Sorted(maps.Keys(n.names)) {
		list = append(list, Entry{name, n.names[name].info()})
	}
	return list
}

// Used is the size of all files in bytes.
func (d *Disk) Used() int64 { return d.used }

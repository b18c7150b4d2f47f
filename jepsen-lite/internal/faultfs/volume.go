package faultfs

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// volume has the data behind the mount: the unsynced changes in memory, and the synced data in the
// backing directory. A single lock is fast enough, because the kernel's cache answers most reads.
type volume struct {
	durable string // backing directory with the state after a power cut
	// Backing directory for synced files and new directories without a durable name.
	scratch string

	mu          sync.Mutex
	root        *inode
	all         map[uint64]*inode // files that have a name or are open
	lastID      uint64
	lastName    uint64       // number of the last change of names
	nameChanges []nameChange // changes of names that are not durable, oldest first
	used        int64        // bytes of all files that have a name
	capacity    int64        // limit for used while the disk is full; 0: none
	faults      Faults
	counters    Counters
	released    chan struct{} // closed when a stall ends
	off         chan struct{} // closed when the power goes
	// fsyncsUntilCut counts down the fsyncs that have data to write. The power is cut in the middle
	// of the fsync that brings it to zero. 0 means that no such cut is planned.
	fsyncsUntilCut int
}

// inode is a file or a directory.
type inode struct {
	id        uint64
	directory bool
	perm      uint32
	uid       uint32
	gid       uint32
	changed   time.Time
	opens     int
	gone      bool // has no name any more
	forgotten bool // has no durable name any more, and never will

	durableDirectory *inode // directory of the durable name; nil: none
	durableName      string // durable name in this directory

	names map[string]*inode // directory: as programs see it
	file  content           // file
}

// nameChange is a change of names: oldDir/oldName is removed, newDir/newName refers to node. One of
// the two can be missing.
type nameChange struct {
	number           uint64
	node, replaced   *inode
	oldDir, newDir   *inode
	oldName, newName string
}

// openVolume reads the names in dir, which it creates if necessary. Files without a durable name
// are removed.
func openVolume(dir string) (*volume, error) {
	v := &volume{
		durable:  filepath.Join(dir, "durable"),
		scratch:  filepath.Join(dir, "scratch"),
		off:      make(chan struct{}),
		released: make(chan struct{}),
		all:      map[uint64]*inode{},
	}
	err := errors.Join(os.RemoveAll(v.scratch), os.MkdirAll(v.durable, 0o755), os.MkdirAll(v.scratch, 0o755))
	if err != nil {
		return nil, err
	}
	info, err := os.Stat(v.durable)
	if err != nil {
		return nil, err
	}
	v.root = v.load(info)
	return v, v.loadNames(v.root)
}

// load creates the inode of a durable file or directory.
func (v *volume) load(info fs.FileInfo) *inode {
	n := v.newInode(info.IsDir(), uint32(info.Mode().Perm()))
	n.changed = info.ModTime()
	if s, ok := info.Sys().(*syscall.Stat_t); ok {
		n.uid, n.gid = s.Uid, s.Gid
	}
	if !n.directory {
		n.file.size, n.file.backingSize = info.Size(), info.Size()
		v.used += info.Size()
	}
	return n
}

func (v *volume) loadNames(directory *inode) error {
	entries, err := os.ReadDir(v.place(directory))
	if err != nil {
		return err
	}
	for _, e := range entries {
		info, err := e.Info()
		if err != nil {
			return err
		}
		n := v.load(info)
		n.durableDirectory, n.durableName = directory, e.Name()
		directory.names[e.Name()] = n
		if n.directory {
			if err := v.loadNames(n); err != nil {
				return err
			}
		}
	}
	return nil
}

func (v *volume) newInode(directory bool, perm uint32) *inode {
	v.lastID++
	n := &inode{id: v.lastID, directory: directory, perm: perm, changed: time.Now()}
	if directory {
		n.names = map[string]*inode{}
	} else {
		v.all[n.id] = n
	}
	return n
}

// place returns the path of n in the backing directory.
func (v *volume) place(n *inode) string {
	switch {
	case n == v.root:
		return v.durable
	case n.durableDirectory == nil:
		return filepath.Join(v.scratch, strconv.FormatUint(n.id, 10))
	}
	return filepath.Join(v.place(n.durableDirectory), n.durableName)
}

// set replaces the current faults.
func (v *volume) set(f Faults) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if f.Full && !v.faults.Full {
		v.capacity = max(v.used, 1)
	} else if !f.Full {
		v.capacity = 0
	}
	if v.faults.StallFsync && !f.StallFsync {
		close(v.released)
		v.released = make(chan struct{})
	}
	v.faults = f
}

// count returns a copy of the counters.
func (v *volume) count() Counters {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.counters
}

// reserve reserves space for n to grow, or returns an error. The caller holds mu.
func (v *volume) reserve(n *inode, grown int64) error {
	if n.gone {
		return nil
	}
	if grown > 0 && v.capacity > 0 && v.used+grown > v.capacity {
		v.counters.NoSpace++
		return syscall.ENOSPC
	}
	v.used += grown
	return nil
}

// spaceToCopy returns an error if overwriting data needs additional space (CopyOnWrite) that is not
// there. The caller holds mu.
func (v *volume) spaceToCopy(n *inode, bytes int64) error {
	if v.faults.CopyOnWrite && v.capacity > 0 && !n.gone && v.used+bytes > v.capacity {
		v.counters.NoSpace++
		return syscall.ENOSPC
	}
	return nil
}

// open and close count the users of a file, which may be removed while it is open.
func (v *volume) open(n *inode) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if err := v.openBacking(n); err != nil {
		return err
	}
	n.opens++
	return nil
}

func (v *volume) close(n *inode) {
	v.mu.Lock()
	defer v.mu.Unlock()
	n.opens--
	v.maybeRelease(n)
}

// maybeRelease frees a file that no program can reach any more. Its backing file stays until the
// removal of its name is durable.
func (v *volume) maybeRelease(n *inode) {
	if n.gone && n.opens == 0 && !n.directory {
		n.file.release()
		delete(v.all, n.id)
	}
}

// shutdown makes everything durable, as an orderly unmount does.
func (v *volume) shutdown() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	err := v.makeNamesDurable(func(nameChange) bool { return true })
	for _, n := range v.files() {
		if len(n.file.pending) > 0 {
			err = errors.Join(err, v.flush(n, len(n.file.pending)))
		}
		n.file.release()
	}
	return errors.Join(err, os.RemoveAll(v.scratch))
}

// files returns all files in the order of their creation. The order must be fixed, because random
// choices depend on it.
func (v *volume) files() []*inode {
	return slices.SortedFunc(maps.Values(v.all), func(a, b *inode) int { return cmp.Compare(a.id, b.id) })
}

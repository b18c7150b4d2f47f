package faultfs

import (
	"errors"
	"maps"
	"os"
	"slices"
	"syscall"
	"time"
)

func sortedNames(m map[string]*inode) []string { return slices.Sorted(maps.Keys(m)) }

func (n *inode) touch() { n.changed = time.Now() }

// lookup returns the inode with a name.
func (v *volume) lookup(directory *inode, name string) (*inode, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	n, ok := directory.names[name]
	if !ok {
		return nil, syscall.ENOENT
	}
	return n, nil
}

// create creates a file or a directory. Its name is not durable yet.
func (v *volume) create(parent *inode, name string, directory bool, perm, uid, gid uint32) (*inode, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.faults.FailWrites {
		v.counters.WriteErrors++
		return nil, syscall.EIO
	}
	if _, ok := parent.names[name]; ok {
		return nil, syscall.EEXIST
	}
	n := v.newInode(directory, perm&0o7777)
	n.uid, n.gid = uid, gid
	if directory {
		if err := os.Mkdir(v.place(n), os.FileMode(perm).Perm()); err != nil {
			return nil, err
		}
		// Chown fails if this process is not root. That is harmless, because all files then belong
		// to the same user.
		_ = os.Chown(v.place(n), int(uid), int(gid))
	} else if err := v.openBacking(n); err != nil {
		return nil, err
	}
	parent.names[name] = n
	parent.touch()
	v.change(nameChange{node: n, newDir: parent, newName: name})
	return n, nil
}

// remove removes a name.
func (v *volume) remove(parent *inode, name string, directory bool) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	n, ok := parent.names[name]
	switch {
	case !ok:
		return syscall.ENOENT
	case v.faults.FailWrites:
		v.counters.WriteErrors++
		return syscall.EIO
	case n.directory && !directory:
		return syscall.EISDIR
	case !n.directory && directory:
		return syscall.ENOTDIR
	case len(n.names) > 0:
		return syscall.ENOTEMPTY
	}
	delete(parent.names, name)
	parent.touch()
	v.change(nameChange{node: n, oldDir: parent, oldName: name})
	v.unlinked(n)
	return nil
}

// unlinked frees the space of n.
func (v *volume) unlinked(n *inode) {
	n.gone = true
	v.used -= n.file.size
	v.maybeRelease(n)
}

// rename moves a file or directory, and replaces an existing one with the new name.
func (v *volume) rename(from *inode, oldName string, to *inode, newName string, mayReplace bool) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	n, ok := from.names[oldName]
	old := to.names[newName]
	switch {
	case !ok:
		return syscall.ENOENT
	case v.faults.FailWrites:
		v.counters.WriteErrors++
		return syscall.EIO
	case old == n:
		return nil
	case old != nil && !mayReplace:
		return syscall.EEXIST
	case old != nil && old.directory && !n.directory:
		return syscall.EISDIR
	case old != nil && !old.directory && n.directory:
		return syscall.ENOTDIR
	case old != nil && len(old.names) > 0:
		return syscall.ENOTEMPTY
	}
	delete(from.names, oldName)
	to.names[newName] = n
	from.touch()
	to.touch()
	v.change(nameChange{node: n, oldDir: from, oldName: oldName, newDir: to, newName: newName, replaced: old})
	if old != nil {
		v.unlinked(old)
	}
	return nil
}

// change records a change of names that is not durable yet.
func (v *volume) change(c nameChange) {
	v.lastName++
	c.number = v.lastName
	v.nameChanges = append(v.nameChanges, c)
}

// makeDirectoryDurable makes all changes of names in a directory durable, up to the change with the
// number last. A rename between two directories changes both, so earlier changes in the other
// directory become durable too.
func (v *volume) makeDirectoryDurable(directory *inode, last uint64) error {
	concerned := map[*inode]bool{directory: true}
	due := map[uint64]bool{}
	for _, c := range slices.Backward(v.nameChanges) {
		if c.number <= last && (concerned[c.oldDir] || concerned[c.newDir]) {
			due[c.number] = true
			concerned[c.oldDir], concerned[c.newDir] = true, true
			delete(concerned, nil)
		}
	}
	return v.makeNamesDurable(func(c nameChange) bool { return due[c.number] })
}

// makeNamesDurable makes the selected changes of names durable, oldest first.
func (v *volume) makeNamesDurable(due func(nameChange) bool) error {
	var errs []error
	var rest []nameChange
	for _, c := range v.nameChanges {
		if due(c) {
			errs = append(errs, v.apply(c))
		} else {
			rest = append(rest, c)
		}
	}
	v.nameChanges = rest
	return errors.Join(errs...)
}

// apply carries out a change of names in the backing directory. If the change gives a new directory
// its first durable name, the directory is moved there together with its content.
func (v *volume) apply(c nameChange) error {
	old := v.place(c.node)
	if c.newDir == nil || c.newDir.isForgotten() {
		c.node.forget()
		return os.RemoveAll(old) // for a directory, this also removes entries whose own removal is not durable yet
	}
	c.node.durableDirectory, c.node.durableName = c.newDir, c.newName
	if c.replaced != nil {
		c.replaced.forget()
		// a replaced directory may still have entries whose removal is not durable yet
		if err := os.RemoveAll(v.place(c.node)); err != nil {
			return err
		}
	}
	return os.Rename(old, v.place(c.node))
}

// forget records that nothing durable is left of n.
func (n *inode) forget() { n.durableDirectory, n.durableName, n.forgotten = nil, "", true }

// isForgotten reports whether n, or a directory above it, was forgotten.
func (n *inode) isForgotten() bool {
	return n.forgotten || (n.durableDirectory != nil && n.durableDirectory.isForgotten())
}

package disk

import "strings"

// The functions in this file damage or replace the data of a node that is down. Call them only
// after Crash.

// Flip inverts one bit of a file. It returns false if the file has no such byte.
func (d *Disk) Flip(name string, offset int64, bit uint) bool {
	n, errno := d.find(name)
	if errno != 0 || n.directory || offset < 0 || offset >= int64(len(n.durable)) {
		return false
	}
	n.durable[offset] ^= 1 << (bit % 8)
	n.data = append([]byte(nil), n.durable...)
	return true
}

// Cut makes a file shorter. It returns false if the file is not longer than size.
func (d *Disk) Cut(name string, size int64) bool {
	n, errno := d.find(name)
	if errno != 0 || n.directory || size < 0 || size >= int64(len(n.durable)) {
		return false
	}
	d.used -= int64(len(n.durable)) - size
	n.durable = n.durable[:size:size]
	n.data = append([]byte(nil), n.durable...)
	return true
}

// Vanish removes a file or directory. It returns false if there is none with this name.
func (d *Disk) Vanish(name string) bool {
	directory, last, errno := d.parent(name)
	if errno != 0 || directory.durableNames[last] == nil {
		return false
	}
	delete(directory.durableNames, last)
	delete(directory.names, last)
	d.used = used(d.root, map[*node]bool{})
	return true
}

// Wipe removes everything, as if the disk were new.
func (d *Disk) Wipe() {
	d.root = d.newNode(true)
	d.used = 0
}

// Restore replaces all data by a copy that Clone made. The copy must not be used again.
func (d *Disk) Restore(image *Disk) {
	d.root, d.used, d.next = image.root, image.used, max(d.next, image.next)
}

// Swap exchanges the data of two disks.
func (d *Disk) Swap(other *Disk) {
	d.root, other.root = other.root, d.root
	d.used, other.used = other.used, d.used
	d.next, other.next = max(d.next, other.next), max(d.next, other.next)
}

// Files lists the durable files in a directory and its subdirectories, with their sizes, sorted by
// name.
func (d *Disk) Files(directory string) (list []Entry) {
	prefix := strings.Trim(directory, "/") + "/"
	walk(d.root, "", true, func(name string, n *node) {
		if !n.directory && (prefix == "/" || strings.HasPrefix(name, prefix)) {
			list = append(list, Entry{name, Info{Inode: n.id, Size: int64(len(n.durable))}})
		}
	})
	return list
}

// Put creates a durable file in the root directory, unless the file already exists. It does not
// call Watch.
func (d *Disk) Put(name string, content []byte) {
	if d.root.names[name] != nil {
		return
	}
	file := d.newNode(false)
	file.data, file.durable = content, append([]byte(nil), content...)
	d.root.names[name], d.root.durableNames[name] = file, file
	d.used += int64(len(content))
}

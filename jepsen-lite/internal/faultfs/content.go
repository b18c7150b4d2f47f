package faultfs

import (
	"errors"
	"io"
	"os"
	"syscall"
)

const (
	blockBytes  = 4096
	sectorBytes = 512 // a drive writes a sector completely or not at all
)

// content is the content of a file: the synced bytes in the backing file, and the unsynced changes
// in memory.
type content struct {
	size int64 // as programs see it
	// The backing file is valid up to this offset. An unsynced truncation has removed the rest.
	backingSize int64
	blocks      map[int64][]byte // whole blocks that differ from the backing file
	pending     []change         // unsynced changes, oldest first
	dropped     int64            // number of changes removed from pending so far
	forgot      bool             // a failed fsync removed changes from pending, so they exist only in blocks
	backing     *os.File         // opened with the file; stays valid after the file is removed
}

// change is a write of bytes at offset. If bytes is nil, it is a change of the file size instead.
type change struct {
	offset int64
	bytes  []byte
	size   int64
}

func (c *content) release() {
	if c.backing != nil {
		_ = c.backing.Close() // its data is synced or no longer needed
	}
	c.backing, c.blocks, c.pending = nil, nil, nil
}

// openBacking opens the backing file of n, and creates it for a new file. It must be called before
// the name of n can be removed, because the backing file cannot be opened afterwards.
func (v *volume) openBacking(n *inode) error {
	if n.file.backing != nil {
		return nil
	}
	f, err := os.OpenFile(v.place(n), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(f.Chmod(os.FileMode(n.perm)),
		f.Chown(int(n.uid), int(n.gid))); err != nil && os.Geteuid() == 0 {
		return errors.Join(err, f.Close())
	}
	n.file.backing = f
	return nil
}

// read reads from offset into p and returns the number of bytes.
func (v *volume) read(n *inode, p []byte, offset int64) (int, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.faults.FailReads {
		v.counters.ReadErrors++
		return 0, syscall.EIO
	}
	if offset >= n.file.size {
		return 0, nil
	}
	p = p[:min(int64(len(p)), n.file.size-offset)]
	return len(p), v.fill(n, p, offset)
}

// fill reads the content that programs see. Bytes beyond the size are zero.
func (v *volume) fill(n *inode, p []byte, offset int64) error {
	clear(p)
	if offset < n.file.backingSize {
		if err := v.openBacking(n); err != nil {
			return err
		}
		_, err := n.file.backing.ReadAt(p[:min(int64(len(p)), n.file.backingSize-offset)], offset)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
	end := offset + int64(len(p))
	for block := offset / blockBytes; len(n.file.blocks) > 0 && block*blockBytes < end; block++ {
		if b, ok := n.file.blocks[block]; ok {
			start := block * blockBytes
			from, to := max(start, offset), min(start+blockBytes, end)
			copy(p[from-offset:to-offset], b[from-start:to-start])
		}
	}
	return nil
}

// write changes the content that programs see.
func (v *volume) write(n *inode, p []byte, offset int64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.faults.FailWrites {
		v.counters.WriteErrors++
		return syscall.EIO
	}
	if err := v.spaceToCopy(n, int64(len(p))); err != nil {
		return err
	}
	if err := v.reserve(n, max(0, offset+int64(len(p))-n.file.size)); err != nil {
		return err
	}
	c := change{offset: offset, bytes: append([]byte{}, p...)}
	n.file.pending = append(n.file.pending, c)
	n.touch()
	return v.applyChange(n, c)
}

// resize changes the size.
func (v *volume) resize(n *inode, size int64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.faults.FailWrites {
		v.counters.WriteErrors++
		return syscall.EIO
	}
	if err := v.reserve(n, size-n.file.size); err != nil {
		return err
	}
	c := change{size: size}
	n.file.pending = append(n.file.pending, c)
	n.touch()
	return v.applyChange(n, c)
}

// applyChange applies a change to the content that programs see.
func (v *volume) applyChange(n *inode, c change) error {
	f := &n.file
	if f.blocks == nil {
		f.blocks = map[int64][]byte{}
	}
	if c.bytes == nil {
		f.cut(c.size)
		return nil
	}
	for len(c.bytes) > 0 {
		block, at := c.offset/blockBytes, c.offset%blockBytes
		b, err := v.block(n, block)
		if err != nil {
			return err
		}
		done := copy(b[at:], c.bytes)
		c.offset, c.bytes = c.offset+int64(done), c.bytes[done:]
	}
	f.size = max(f.size, c.offset)
	return nil
}

// block returns the changed copy of a block. The first change of a block copies it from the backing
// file.
func (v *volume) block(n *inode, block int64) ([]byte, error) {
	if b, ok := n.file.blocks[block]; ok {
		return b, nil
	}
	b := make([]byte, blockBytes)
	if err := v.fill(n, b, block*blockBytes); err != nil {
		return nil, err
	}
	n.file.blocks[block] = b
	return b, nil
}

// cut sets the size that programs see. The removed bytes read as zeros if the file grows again.
func (c *content) cut(size int64) {
	c.backingSize = min(c.backingSize, size)
	for block, b := range c.blocks {
		if start := block * blockBytes; start >= size {
			delete(c.blocks, block)
		} else if start+blockBytes > size {
			clear(b[size-start:])
		}
	}
	c.size = size
}

// flush writes the first count pending changes to the backing file.
func (v *volume) flush(n *inode, count int) error {
	if err := v.openBacking(n); err != nil {
		return err
	}
	f := &n.file
	for _, c := range f.pending[:count] {
		if err := c.apply(f.backing); err != nil {
			return err
		}
	}
	f.dropPending(count)
	if len(f.pending) == 0 && !f.forgot { // the backing file has everything
		f.blocks, f.backingSize = nil, f.size
	}
	return nil
}

// dropPending removes the first changes from pending, because they were written or are lost.
func (c *content) dropPending(count int) {
	c.pending = append([]change(nil), c.pending[count:]...)
	c.dropped += int64(count)
}

func (c change) apply(f *os.File) error {
	if c.bytes == nil {
		return f.Truncate(c.size)
	}
	_, err := f.WriteAt(c.bytes, c.offset)
	return err
}

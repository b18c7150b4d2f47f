package raftstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// The layout of a bbolt page, little endian, with sizes in bytes:
//
//   - The header is: id (8), flags (2), count (2), overflow (4). It is followed by count elements
//     of 16 bytes each.
//   - A branch element is: position of the key relative to the element (4), key size (4), child
//     page (8).
//   - A leaf element is: flags (4), position (4), key size (4), value size (4).
//   - If a leaf element has the flag for a bbolt bucket, its value starts with the bucket's root
//     page (8) and a sequence number (8). If the root page is 0, the bucket's only page, a leaf,
//     follows inside the value.
const (
	boltPageHeader   = 16
	boltElement      = 16
	boltBucketHeader = 16
	boltBranch       = 0x01
	boltLeaf         = 0x02
	boltIsBucket     = 0x01
)

// boltTree checks every page that can be reached from the root. It must run before bbolt's own
// check. That check panics on many kinds of damage, and does so in a goroutine of its own, where we
// cannot recover. The process would then die without a useful message.
type boltTree struct {
	file io.ReaderAt
	meta boltMeta
	seen map[uint64]bool
	// spare holds the buffers of pages whose check is complete, for reuse. All leaves thus share
	// one buffer, which stays in the CPU cache.
	spare [][]byte
}

func checkBoltTree(file io.ReaderAt, meta boltMeta) error {
	t := &boltTree{file: file, meta: meta, seen: map[uint64]bool{}}
	return t.page(meta.root)
}

// page checks one page and all pages below it.
func (t *boltTree) page(id uint64) error {
	if id < 2 || id >= t.meta.pages {
		return fmt.Errorf("page %d is referred to and the file has %d", id, t.meta.pages)
	}
	if t.seen[id] {
		return fmt.Errorf("page %d is referred to twice", id)
	}
	t.seen[id] = true
	head := make([]byte, boltPageHeader)
	if _, err := t.file.ReadAt(head, int64(id)*t.meta.pageSize); err != nil {
		return err
	}
	overflow := uint64(binary.LittleEndian.Uint32(head[12:]))
	if binary.LittleEndian.Uint64(head) != id || overflow >= t.meta.pages-id {
		return fmt.Errorf("page %d has an invalid header", id)
	}
	content := t.buffer(int64(overflow+1) * t.meta.pageSize)
	defer func() { t.spare = append(t.spare, content) }()
	if _, err := t.file.ReadAt(content, int64(id)*t.meta.pageSize); err != nil {
		return err
	}
	if err := t.elements(content); err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	return nil
}

// buffer returns a reused or new buffer of the given size. Its content is undefined.
func (t *boltTree) buffer(size int64) (b []byte) {
	if n := len(t.spare); n > 0 {
		b, t.spare = t.spare[n-1], t.spare[:n-1]
	}
	return slices.Grow(b[:0], int(size))[:size]
}

// elements checks the elements of a page, or of a page that a bbolt bucket stores inside a value.
func (t *boltTree) elements(page []byte) error {
	if len(page) < boltPageHeader {
		return errors.New("it is incomplete")
	}
	kind, count := binary.LittleEndian.Uint16(page[8:]), int(binary.LittleEndian.Uint16(page[10:]))
	if (kind != boltBranch && kind != boltLeaf) || (kind == boltBranch && count == 0) ||
		boltPageHeader+count*boltElement > len(page) {
		return errors.New("it is not a page of a tree")
	}
	var before []byte
	for i := range count {
		at := boltPageHeader + i*boltElement
		e := page[at : at+boltElement]
		number := func(offset int) uint64 { return uint64(binary.LittleEndian.Uint32(e[offset:])) }
		position, keySize, valueSize := number(0), number(4), uint64(0)
		if kind == boltLeaf {
			position, keySize, valueSize = number(4), number(8), number(12)
		}
		start := uint64(at) + position
		if start+keySize+valueSize > uint64(len(page)) {
			return fmt.Errorf("element %d extends beyond the end of the page", i)
		}
		key := page[start : start+keySize]
		if i > 0 && bytes.Compare(before, key) >= 0 {
			return fmt.Errorf("element %d is out of order", i)
		}
		before = key
		var err error
		if kind == boltBranch {
			err = t.page(binary.LittleEndian.Uint64(e[8:]))
		} else if number(0)&boltIsBucket != 0 {
			err = t.bucket(page[start+keySize : start+keySize+valueSize])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *boltTree) bucket(value []byte) error {
	if len(value) < boltBucketHeader {
		return errors.New("a bucket is incomplete")
	}
	if root := binary.LittleEndian.Uint64(value); root != 0 {
		return t.page(root)
	}
	return t.elements(value[boltBucketHeader:])
}

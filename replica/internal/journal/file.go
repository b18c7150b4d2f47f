package journal

import (
	"crypto/rand"
	"errors"
	"io"
	"os"
	"syscall"
	"unsafe"
)

// Limits of the size of the ring, in bytes.
const (
	MinBytes = 64 << 10
	MaxBytes = 4 << 30
)

// chunkBytes is the size of sequential reads and writes.
const chunkBytes = 256 << 10

// File is the storage of a Journal. A write must be durable when it returns nil. The Journal writes
// only whole blocks, from buffers that are block-aligned in memory. It makes one write at a time,
// but may read at any time.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
}

// Format writes an empty journal whose ring has size bytes, rounded up to whole blocks. It fills
// the whole ring with zeros, so that later writes do not change any file system metadata.
func Format(w io.Writer, size uint64) error {
	size = wholeBlocks(size)
	b := make([]byte, chunkBytes)
	_, _ = rand.Read(b[:8]) // never fails
	id := number(b, 0) | 1
	putChecksum(appendNumbers(append(b[:0], magic...), id, size))
	frame{id: id}.encode(b[ringOffset:])
	for left := ringOffset + size; left > 0; left -= min(left, chunkBytes) {
		if _, err := w.Write(b[:min(left, chunkBytes)]); err != nil {
			return err
		}
		clear(b)
	}
	return nil
}

// OpenFile opens a journal file on the file system. Write permission is not needed until the first
// write.
func OpenFile(path string) (File, error) {
	reader, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	prepareCache(reader)
	return &osFile{File: reader, flags: directFlags}, nil
}

type osFile struct {
	*os.File          // for reads
	writer   *os.File // nil before the first write
	flags    int      // directFlags, or 0 once the file system has refused them
}

func (f *osFile) WriteAt(b []byte, offset int64) (int, error) {
	n, err := f.write(b, offset)
	if f.flags == 0 || !errors.Is(err, syscall.EINVAL) {
		return n, err
	}
	// Some file systems refuse O_DIRECT when the file is opened, others when it is written.
	_ = f.writer.Close() // f.writer may be nil, which Close tolerates
	f.writer, f.flags = nil, 0
	return f.write(b, offset)
}

func (f *osFile) write(b []byte, offset int64) (n int, err error) {
	if f.writer == nil {
		if f.writer, err = os.OpenFile(f.Name(), os.O_WRONLY|f.flags, 0); err != nil {
			return 0, err
		}
	}
	if n, err = f.writer.WriteAt(b, offset); err == nil && f.flags == 0 {
		err = syncData(f.writer)
	}
	return n, err
}

func (f *osFile) Close() error {
	_ = f.writer.Close() // f.writer may be nil, and all its writes are already synced
	return f.File.Close()
}

// ring reads and writes the circular part of the file. A position counts all bytes ever written,
// and is mapped to a file offset modulo size.
type ring struct {
	file     File
	id, size uint64
}

func (r ring) read(b []byte, position uint64) error  { return r.wrap(r.file.ReadAt, b, position) }
func (r ring) write(b []byte, position uint64) error { return r.wrap(r.file.WriteAt, b, position) }

func (r ring) wrap(call func([]byte, int64) (int, error), b []byte, position uint64) error {
	n := min(uint64(len(b)), r.size-position%r.size)
	_, err := call(b[:n], int64(ringOffset+position%r.size))
	if err == nil && n < uint64(len(b)) {
		_, err = call(b[n:], ringOffset)
	}
	return err
}

// maxRecords returns the maximum total size of the records in one frame, in bytes.
func (r ring) maxRecords() uint64 { return wholeBlocks(r.size/8) - frameHead }

// scanner reads parts of the ring in ascending order. It reads ahead to save system calls.
type scanner struct {
	ring     ring
	limit    uint64 // the position at which reading ahead stops
	position uint64 // the position of the first byte of buffer
	buffer   []byte
}

// read returns bytes that are valid until the next call.
func (s *scanner) read(from, to uint64) ([]byte, error) {
	if to > s.position+uint64(len(s.buffer)) {
		s.position = from
		s.buffer = append(s.buffer[:0], make([]byte, max(to, min(from+chunkBytes, s.limit))-from)...)
		if err := s.ring.read(s.buffer, from); err != nil {
			return nil, err
		}
	}
	return s.buffer[from-s.position : to-s.position], nil
}

// aligned returns n zero bytes whose address is a multiple of block, as O_DIRECT requires.
func aligned(n uint64) []byte {
	b := make([]byte, n+block)
	return b[-uintptr(unsafe.Pointer(&b[0]))%block:][:n:n]
}

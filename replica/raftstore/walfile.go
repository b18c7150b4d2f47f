package raftstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
)

const (
	walMarkBytes = 12        // an index and its CRC-32C, big endian
	walMarkSpace = 4096      // the mark shares no sector with entries
	walGrowBytes = 256 << 10 // zeros that are written ahead of the entries
)

// walFile is the file of a segment. It begins with the mark: the index of an entry that was synced.
// Entries that are missing up to the mark were damaged; those after it may have been torn by a
// crash. raft-wal sees the rest of the file, and all offsets count from there.
//
// The mark has two copies, which are written in turn: a write that fails can leave half a copy.
type walFile struct {
	file    *os.File
	written int64 // where the last write ended
	zeroed  int64 // where the zeros end
	oldCopy int64 // 0 or 1: the copy of the mark that is written next
}

func openWALFile(path string, flag int) (*walFile, error) {
	file, err := os.OpenFile(path, flag, 0)
	if err != nil {
		return nil, err
	}
	return &walFile{file: file}, nil
}

func (f *walFile) ReadAt(b []byte, offset int64) (int, error) {
	return f.file.ReadAt(b, walMarkSpace+offset)
}

// WriteAt appends. It adds zeros when a small write makes the file grow, so that the next syncs
// change neither its size nor its blocks, and need not wait for the journal of the file system.
func (f *walFile) WriteAt(b []byte, offset int64) (int, error) {
	n, err := f.file.WriteAt(b, walMarkSpace+offset)
	f.written = offset + int64(n)
	if err == nil && f.written > f.zeroed && n < walGrowBytes/4 {
		f.zeroed = f.written + walGrowBytes
		_, err = f.file.WriteAt(make([]byte, walGrowBytes), walMarkSpace+f.written)
	}
	return n, err
}

func (f *walFile) Sync() error { return syncData(f.file) }

func (f *walFile) Close() error { return f.file.Close() }

func (f *walFile) truncate(offset int64) error { return f.file.Truncate(walMarkSpace + offset) }

// writeMark must follow the sync of the entry. The mark itself becomes durable with the next sync,
// or when the system writes its cache.
func (f *walFile) writeMark(index uint64) error {
	if _, err := f.file.WriteAt(encodeMark(index), f.oldCopy*walMarkBytes); err != nil {
		return err
	}
	f.oldCopy = 1 - f.oldCopy
	return nil
}

// readMark returns the newest good copy. The next writeMark keeps that one.
func (f *walFile) readMark() (index uint64, err error) {
	copies := make([]byte, 2*walMarkBytes)
	if _, err := f.file.ReadAt(copies, 0); err != nil {
		return 0, fmt.Errorf("its mark cannot be read: %w", err)
	}
	err = errors.New("its mark fails its checksum")
	for i := range int64(2) {
		mark := copies[i*walMarkBytes:][:walMarkBytes]
		if found := binary.BigEndian.Uint64(mark); found >= index && bytes.Equal(mark, encodeMark(found)) {
			index, err, f.oldCopy = found, nil, 1-i
		}
	}
	return index, err
}

func encodeMark(index uint64) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, walMarkBytes), index)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

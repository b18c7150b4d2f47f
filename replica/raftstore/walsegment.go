package raftstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// MaxWALEntryBytes is the size of the largest log entry that a directory with LogStoreWAL takes.
const MaxWALEntryBytes = segment.MaxEntrySize

// walSegment is an open segment. hashicorp/raft-wal writes and reads its entries, and finds the
// last complete write after a crash.
type walSegment struct {
	file   *walFile
	writer types.SegmentWriter
}

// info has no size limit, so raft-wal never seals a segment: the list says where it ends.
func (s walSpan) info() types.SegmentInfo {
	return types.SegmentInfo{ID: s.ID, BaseIndex: s.Base, MinIndex: s.Base, SizeLimit: math.MaxUint32}
}

func (s walSpan) fileName() string { return segment.FileName(s.info()) }

// openedFile gives raft-wal a file that is already open. Filer.Create and Filer.RecoverTail call no
// other methods.
type openedFile struct {
	types.VFS
	file *walFile
}

func (o openedFile) Create(_, _ string, _ uint64) (types.WritableFile, error) { return o.file, nil }

func (o openedFile) OpenWriter(_, _ string) (types.WritableFile, error) { return o.file, nil }

// createSegment makes an empty segment, durably. It replaces what an earlier attempt has left.
func createSegment(directory string, span walSpan) (*walSegment, error) {
	path := filepath.Join(directory, span.fileName())
	if err := writeSynced(path, bytes.Repeat(encodeMark(0), 2)); err != nil {
		return nil, err
	}
	if err := syncDirectory(directory); err != nil {
		return nil, err
	}
	file, err := openWALFile(path, os.O_RDWR)
	if err != nil {
		return nil, err
	}
	writer, err := segment.NewFiler(directory, openedFile{file: file}).Create(span.info())
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &walSegment{file, writer}, nil
}

// openSegment opens a segment for reading. raft-wal takes any damage for a torn write, and drops
// all entries from there on. It is an error if the mark or the list says that these were stored.
func openSegment(directory string, span walSpan) (s *walSegment, err error) {
	path := filepath.Join(directory, span.fileName())
	file, err := openWALFile(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("%s: %w", path, err), file.Close())
		}
	}()
	stored, err := file.readMark()
	if err != nil {
		return nil, err
	}
	writer, err := segment.NewFiler(directory, openedFile{file: file}).RecoverTail(span.info())
	if err != nil {
		return nil, err
	}
	stored = max(stored, span.Last)
	if found := max(writer.LastIndex(), span.Base-1); found < stored {
		return nil, fmt.Errorf("entries %d to %d were stored and cannot be read", found+1, stored)
	}
	return &walSegment{file, writer}, nil
}

// confirmSegment syncs a segment of an earlier process, and marks its entries as stored.
func confirmSegment(directory string, span walSpan) error {
	file, err := openWALFile(filepath.Join(directory, span.fileName()), os.O_RDWR)
	if err != nil {
		return err
	}
	if _, err = file.readMark(); err == nil {
		err = file.Sync()
	}
	if err == nil {
		err = file.writeMark(span.Last)
	}
	return errors.Join(err, file.Close())
}

// append stores entries durably. After an error it must not be called again.
func (s *walSegment) append(logs []*raft.Log) error {
	entries := make([]types.LogEntry, len(logs))
	for i, l := range logs {
		entries[i] = types.LogEntry{Index: l.Index, Data: encodeWALEntry(l)}
		if len(entries[i].Data) > MaxWALEntryBytes {
			return segment.ErrTooBig // raft-wal would write it, and refuse to read it
		}
	}
	before := s.file.written
	if err := s.writer.Append(entries); err != nil {
		// After a failed sync Linux may keep pages in memory that it will never write. The next
		// process must not find entries in them.
		return errors.Join(err, s.file.truncate(before))
	}
	return s.file.writeMark(logs[len(logs)-1].Index)
}

func (s *walSegment) get(index uint64, out *raft.Log) error {
	buffer, err := s.writer.GetLog(index)
	if err != nil {
		return fmt.Errorf("%s: %w", s.file.file.Name(), err)
	}
	defer buffer.Close()
	if !decodeWALEntry(bytes.Clone(buffer.Bs), out) || out.Index != index {
		return fmt.Errorf("%s: entry %d cannot be decoded", s.file.file.Name(), index)
	}
	return nil
}

// An entry in a segment; numbers are big endian:
//
//	index, term     8 bytes each
//	AppendedAt      8 bytes: microseconds since 1970
//	type            1 byte
//	length of data  4 bytes
//	data
//	extensions      the rest; they end with the checksum (see logentry.go)
const walEntryHeadBytes = 29

func encodeWALEntry(l *raft.Log) []byte {
	b := make([]byte, 0, walEntryHeadBytes+len(l.Data)+len(l.Extensions))
	b = binary.BigEndian.AppendUint64(b, l.Index)
	b = binary.BigEndian.AppendUint64(b, l.Term)
	b = binary.BigEndian.AppendUint64(b, uint64(l.AppendedAt.UnixMicro()))
	b = append(b, byte(l.Type))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Data)))
	return append(append(b, l.Data...), l.Extensions...)
}

// decodeWALEntry leaves parts of b in out.
func decodeWALEntry(b []byte, out *raft.Log) (ok bool) {
	if len(b) < walEntryHeadBytes {
		return false
	}
	length, rest := binary.BigEndian.Uint32(b[25:]), b[walEntryHeadBytes:]
	if uint64(length) > uint64(len(rest)) {
		return false
	}
	*out = raft.Log{
		Index: binary.BigEndian.Uint64(b), Term: binary.BigEndian.Uint64(b[8:]),
		AppendedAt: time.UnixMicro(int64(binary.BigEndian.Uint64(b[16:]))).UTC(),
		Type:       raft.LogType(b[24]), Data: rest[:length:length], Extensions: rest[length:],
	}
	return true
}

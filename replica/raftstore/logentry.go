package raftstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// raft-boltdb stores an entry under its index (8 bytes, big endian) in the bucket "logs", and
// encodes all its fields with MessagePack. kvorum adds a checksum to the last field, Extensions:
//
//	extensions of raft   the commit index (see WithCommitIndex), or empty
//	checksum             4 bytes, big endian: CRC-32C of index, term, type, data and extensions
const checksumBytes = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// errChecksum says that an entry is not as it was written.
var errChecksum = errors.New("log entry fails its checksum")

// seal returns a copy of l with its checksum.
func seal(l *raft.Log) *raft.Log {
	c := *l
	c.Extensions = binary.BigEndian.AppendUint32(append(make([]byte, 0, len(l.Extensions)+checksumBytes),
		l.Extensions...), checksum(l))
	return &c
}

// unseal checks and removes the checksum.
func unseal(l *raft.Log) error {
	n := len(l.Extensions) - checksumBytes
	if n < 0 {
		return fmt.Errorf("entry %d: %w", l.Index, errChecksum)
	}
	want := binary.BigEndian.Uint32(l.Extensions[n:])
	l.Extensions = l.Extensions[:n]
	if n == 0 {
		l.Extensions = nil
	}
	if checksum(l) != want {
		return fmt.Errorf("entry %d: %w", l.Index, errChecksum)
	}
	return nil
}

func checksum(l *raft.Log) uint32 {
	var head [17]byte
	binary.BigEndian.PutUint64(head[0:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	sum := crc32.Update(0, castagnoli, head[:])
	sum = crc32.Update(sum, castagnoli, l.Data)
	return crc32.Update(sum, castagnoli, l.Extensions)
}

// WithCommitIndex returns a new log entry with the given data, which also records an index that the
// leader knows to be committed. Raft does not store its commit index on disk. The recorded index
// lets 'kvorum recover' tell from a single replica which entries are certainly committed.
func WithCommitIndex(data []byte, index uint64) raft.Log {
	return raft.Log{Data: data, Extensions: binary.AppendUvarint(nil, index)}
}

// CommitIndexOf returns the index that WithCommitIndex recorded in the entry, or 0 if there is
// none. In every log that contains the entry, all entries up to that index are committed (Raft's
// Log Matching Property).
func CommitIndexOf(entry *raft.Log) uint64 {
	index, _ := binary.Uvarint(entry.Extensions)
	return index
}

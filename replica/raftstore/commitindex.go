package raftstore

import (
	"encoding/binary"

	"github.com/hashicorp/raft"
)

// WithCommitIndex returns a new log entry that also names an index which its leader knows to be
// committed. Raft does not store its commit index. With this one, 'kvorum recover' can tell from a
// single replica which entries are certain.
func WithCommitIndex(data []byte, index uint64) raft.Log {
	return raft.Log{Data: data, Extensions: binary.AppendUvarint(nil, index)}
}

// CommitIndexOf returns the index of WithCommitIndex; 0 if the entry has none. In each log that has
// the entry, all entries up to that index are committed (Raft's Log Matching Property).
func CommitIndexOf(entry *raft.Log) uint64 {
	index, _ := binary.Uvarint(entry.Extensions)
	return index
}

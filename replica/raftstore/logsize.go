package raftstore

import (
	"sort"
	"sync"

	"github.com/hashicorp/raft"
)

// LogSize tracks the size of the log in bytes. Raft counts only entries, and an entry can have
// anything from a hundred bytes to more than a megabyte. LogSize records a running total, called a
// mark, about once per step bytes, so the size of a range of entries is accurate to about one step.
type LogSize struct {
	step uint64 // the distance between two marks in bytes; doubles when there are too many marks

	mu struct {
		sync.Mutex
		marks []logMark // sorted by index
		total uint64    // bytes of all entries that were ever counted
		last  uint64    // the index of the newest counted entry
	}
}

// logMark holds how many bytes had been counted before the entry at index.
type logMark struct{ index, before uint64 }

const maxLogMarks = 1024

// add counts newly stored entries, starting at index first. They replace any entries that were
// counted at that index or later.
func (s *LogSize) add(first uint64, entries int, bytes uint64) {
	if entries == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	m := &s.mu
	if first <= m.last {
		m.marks = m.marks[:s.markPosition(first)]
	}
	if n := len(m.marks); n == 0 || m.total-m.marks[n-1].before >= s.step {
		m.marks = append(m.marks, logMark{first, m.total})
	}
	m.total += bytes
	m.last = first + uint64(entries) - 1
	if len(m.marks) > maxLogMarks {
		s.thin()
	}
}

// thin removes every other mark. The caller holds mu.
func (s *LogSize) thin() {
	s.step = max(2*s.step, 1)
	n := 0
	for i := 0; i < len(s.mu.marks); i += 2 {
		s.mu.marks[n] = s.mu.marks[i]
		n++
	}
	s.mu.marks = s.mu.marks[:n]
}

// markPosition returns the position in marks of the first mark whose index is at least index. The
// caller holds mu.
func (s *LogSize) markPosition(index uint64) int {
	return sort.Search(len(s.mu.marks), func(i int) bool { return s.mu.marks[i].index >= index })
}

// bytesBefore is how many bytes had been counted before the entry at index, to within a step. The
// caller holds mu.
func (s *LogSize) bytesBefore(index uint64) uint64 {
	switch i := s.markPosition(index + 1); {
	case index > s.mu.last:
		return s.mu.total
	case i > 0:
		return s.mu.marks[i-1].before
	case len(s.mu.marks) > 0:
		return s.mu.marks[0].before
	}
	return s.mu.total
}

// Between returns the bytes of the entries after+1 to last.
func (s *LogSize) Between(after, last uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last <= after {
		return 0
	}
	return s.bytesBefore(last+1) - s.bytesBefore(after+1)
}

// Since returns the bytes of the entries from first on.
func (s *LogSize) Since(first uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.total - s.bytesBefore(first)
}

// Written returns the bytes of all entries that were ever counted, deleted ones included.
func (s *LogSize) Written() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.total
}

// Newest returns how many entries at the end of the log fit into the given number of bytes; the
// result is at least 1. It also drops the marks of older entries that are covered by the snapshot
// ending at index snapshot, because those entries are about to be deleted.
func (s *LogSize) Newest(bytes, snapshot uint64) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	m := &s.mu
	from := sort.Search(len(m.marks), func(i int) bool { return m.total-m.marks[i].before <= bytes })
	if from == len(m.marks) {
		return 1
	}
	entries := m.last - m.marks[from].index + 1
	if unneeded := min(from, s.markPosition(snapshot+1)-1); unneeded > 0 {
		m.marks = append(m.marks[:0], m.marks[unneeded:]...)
	}
	return entries
}

// entryBytes is about how much space entries take in the log file.
func entryBytes(logs []*raft.Log) (bytes uint64) {
	for _, l := range logs {
		bytes += uint64(len(l.Data)) + EntryOverhead
	}
	return bytes
}

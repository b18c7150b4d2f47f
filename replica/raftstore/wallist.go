package raftstore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
)

// walListFile has two lines: a walList in JSON, and the CRC-32C of that in hexadecimal.
const walListFile = "segments"

// walList says which entries of which segments are the log.
type walList struct {
	NextID   uint64    `json:"next_id"`  // of the next segment
	Segments []walSpan `json:"segments"` // by index, perhaps with gaps; only the last may be empty
	// entries in the file of the last segment are in the log, also those after its Last
	Growing bool `json:"growing"`
}

// walSpan is a segment in the list. Its file begins with the entry Base; the entries First to Last
// are in the log.
type walSpan struct {
	ID    uint64 `json:"id"`
	Base  uint64 `json:"base"`
	First uint64 `json:"first"`
	Last  uint64 `json:"last"`
}

func (s walSpan) isEmpty() bool { return s.Last < s.First }

func readWALList(directory string) (list walList, err error) {
	path := filepath.Join(directory, walListFile)
	raw, err := os.ReadFile(path)
	if err != nil {
		return list, err
	}
	line, _, _ := bytes.Cut(raw, []byte("\n"))
	if !bytes.Equal(raw, withChecksumLine(line)) {
		return list, fmt.Errorf("%s fails its checksum", path)
	}
	err = json.Unmarshal(line, &list)
	return list, err
}

// write is atomic and durable.
func (l *walList) write(directory string) error {
	line, err := json.Marshal(l)
	if err != nil {
		return err
	}
	return ReplaceFile(filepath.Join(directory, walListFile), withChecksumLine(line))
}

func withChecksumLine(line []byte) []byte {
	return fmt.Appendf(nil, "%s\n%08x\n", line, crc32.Checksum(line, castagnoli))
}

// first is the index of the first entry; 0 if there is none.
func (l *walList) first() uint64 {
	if len(l.Segments) == 0 || l.Segments[0].isEmpty() {
		return 0
	}
	return l.Segments[0].First
}

// last is the index of the last entry; 0 if there is none.
func (l *walList) last() uint64 {
	for _, s := range slices.Backward(l.Segments) {
		if !s.isEmpty() {
			return s.Last
		}
	}
	return 0
}

func (l *walList) find(index uint64) (span walSpan, found bool) {
	for _, s := range l.Segments {
		if s.First <= index && index <= s.Last {
			return s, true
		}
	}
	return walSpan{}, false
}

// cut removes the entries low to high, which include the first or the last.
func (l *walList) cut(low, high uint64) {
	var kept []walSpan
	for _, s := range l.Segments {
		switch {
		case s.isEmpty(), low <= s.First && s.Last <= high:
			continue
		case s.First < low:
			s.Last = min(s.Last, low-1)
		default:
			s.First = max(s.First, high+1)
		}
		kept = append(kept, s)
	}
	l.Segments = kept
}

package importer

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

const (
	maxImportLine = 100 << 20 // bytes
	headBytes     = 64 << 10  // the progress file identifies the input by a checksum of this many initial bytes
)

// importLine is one line of the file. A hash of its key assigns it to a lane. The lines of a lane
// are stored in order and have the same writer, with their line numbers as the numbers of their
// write ids. So a shard needs to remember only the last number of each lane to recognize repeated
// lines.
type importLine struct {
	number   int64 // from 1
	lane     int
	end      int64 // the byte offset after the line
	sequence uint64
	key      []byte
	value    []byte
	ttl      uint64    // ms; 0: none
	deadline time.Time // zero: none
	unknown  bool      // an earlier attempt had an unknown outcome, so the line may have been stored or may still be
}

// badLine is the error for a line that cannot be parsed.
type badLine struct{ reason string }

func (b *badLine) Error() string { return b.reason }

// source reads lines and remembers the beginning of the file.
type source struct {
	in      *bufio.Reader
	asLines bool
	hinted  bool // the hint about --lines has been given
	number  int64
	offset  int64
	mu      sync.Mutex
	head    []byte // guarded by mu
}

func newSource(in io.Reader, asLines bool) *source {
	return &source{in: bufio.NewReaderSize(in, 256<<10), asLines: asLines}
}

// resume skips what an earlier run has stored. It first checks that the file is the same.
func (s *source) resume(state State) error {
	if state.Offset == 0 {
		return nil
	}
	head := make([]byte, state.HeadBytes)
	if _, err := io.ReadFull(s.in, head); err != nil {
		return errors.New("the file is shorter than what the progress file says was imported: is it another file?")
	}
	s.keep(head)
	if _, sum := s.headSum(state.HeadBytes); sum != state.HeadSum {
		return errors.New("the file does not begin as the one that the progress file was written for: " +
			"remove the progress file to start anew")
	}
	if _, err := io.CopyN(io.Discard, s.in, state.Offset-state.HeadBytes); err != nil {
		return fmt.Errorf("the file is shorter than what the progress file says was imported: is it another file? %w",
			err)
	}
	s.number, s.offset = state.Line, state.Offset
	return nil
}

// next returns the next line that is not empty. The error is io.EOF at the end of the file, and
// *badLine for a line that cannot be imported.
func (s *source) next() (importLine, error) {
	for {
		raw, err := s.readLine()
		// The last line needs no line end, but a line that a read error has cut is incomplete.
		if err != nil && (len(raw) == 0 || !errors.Is(err, io.EOF)) {
			return importLine{}, err
		}
		s.number++
		s.offset += int64(len(raw))
		s.keep(raw)
		text := bytes.TrimSuffix(bytes.TrimSuffix(raw, []byte("\n")), []byte("\r"))
		if s.number == 1 {
			if isUTF16(text) {
				return importLine{}, errors.New("the file is UTF-16, as some Windows programs write it: " +
					"make it UTF-8 first, with iconv -f UTF-16 -t UTF-8")
			}
			// The byte order mark belongs to the file, not to its first key.
			text = bytes.TrimPrefix(text, []byte("\ufeff"))
		}
		if len(text) == 0 {
			continue
		}
		line := importLine{number: s.number, end: s.offset}
		return s.parse(line, text)
	}
}

// isUTF16 reports whether a text whose first character is ASCII is encoded in UTF-16.
func isUTF16(text []byte) bool {
	return len(text) > 3 &&
		((text[0] == 0xff && text[1] == 0xfe && text[3] == 0) || (text[0] == 0xfe && text[1] == 0xff && text[2] == 0))
}

func (s *source) parse(line importLine, text []byte) (importLine, error) {
	if s.asLines {
		line.key, line.value = text, strconv.AppendInt(nil, line.number, 10)
	} else {
		entry, err := wire.ParseEntry(text)
		if err != nil {
			reason := "not an entry: " + err.Error()
			if text[0] != '{' && !s.hinted {
				s.hinted = true
				reason += "; a file with a key on each line is imported with --lines"
			}
			return line, &badLine{reason}
		}
		line.key, line.value, line.ttl, line.deadline = entry.Key, entry.Value, entry.TTL, entry.ExpiresAt
	}
	switch {
	case len(line.key) == 0:
		return line, &badLine{"no key"}
	case len(line.key) > wire.MaxKeyBytes:
		return line, &badLine{
			fmt.Sprintf("the key has %d bytes, at most %d are allowed", len(line.key), wire.MaxKeyBytes),
		}
	}
	return line, nil
}

// readLine reads up to and including the next line end, into newly allocated memory.
func (s *source) readLine() ([]byte, error) {
	var line []byte
	for {
		part, err := s.in.ReadSlice('\n')
		line = append(line, part...)
		if len(line) > maxImportLine {
			return nil, fmt.Errorf("line %d is longer than %d bytes: is this a file of lines?",
				s.number+1, maxImportLine)
		}
		if errors.Is(err, bufio.ErrBufferFull) {
			continue
		}
		return line, err
	}
}

func (s *source) keep(raw []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if space := headBytes - len(s.head); space > 0 {
		s.head = append(s.head, raw[:min(space, len(raw))]...)
	}
}

// headSum returns the length and the SHA-256 of the beginning of the file, up to upTo bytes.
func (s *source) headSum(upTo int64) (int64, string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	head := s.head[:min(int64(len(s.head)), upTo)]
	sum := sha256.Sum256(head)
	return int64(len(head)), hex.EncodeToString(sum[:])
}

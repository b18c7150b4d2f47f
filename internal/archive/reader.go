package archive

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"

	"github.com/kvorum/kvorum/client/wire"
)

// Reader reads and verifies a backup. The backup is known to be complete and intact only once Next
// has returned io.EOF.
type Reader struct {
	Header Header

	lines *bufio.Reader
	long  []byte // memory for lines that do not fit into the buffer of lines
	sum   hash.Hash
	count uint64
	bytes int64
	total string // the SHA-256 recorded in the last line, once that line was verified
}

// NewReader reads the first line.
func NewReader(in io.Reader) (*Reader, error) {
	r := &Reader{lines: bufio.NewReaderSize(in, 64<<10), sum: sha256.New()}
	line, err := r.line()
	if errors.Is(err, io.EOF) || errors.Is(err, errLongLine) {
		return nil, errForeign
	}
	if err != nil {
		return nil, err
	}
	if json.Unmarshal(line, &r.Header) != nil || r.Header.Format != format {
		return nil, foreign(line)
	}
	if r.Header.Version != version {
		return nil, fmt.Errorf("the backup has version %d of the format, and this program knows version %d only: "+
			"use a newer version of kvorum", r.Header.Version, version)
	}
	r.sum.Write(line)
	return r, nil
}

// ErrDamaged is wrapped by the errors of Reader when the content of the backup has changed since it
// was written. It is not used for a backup that is merely truncated, or that the server could not
// complete.
var ErrDamaged = errors.New("the backup is damaged")

var (
	errForeign  = errors.New("this is no backup of kvorum")
	errLongLine = errors.New("a line is longer than any key and value can be")
)

// foreign returns the error for a first line that is not a backup header. The line may be an error
// response from a server, which curl writes to the output file unless it is run with --fail.
func foreign(line []byte) error {
	var problem wire.Problem
	if json.Unmarshal(line, &problem) != nil || problem.Code == "" {
		return errForeign
	}
	return fmt.Errorf("%w, but an error that a server sent in its place: %s: %s",
		errForeign, problem.Code, problem.Detail)
}

// Next returns the next key. It returns io.EOF after it has read the last line and verified the
// whole backup. Other errors say what is wrong with the backup.
func (r *Reader) Next() (wire.Entry, error) {
	line, err := r.line()
	if errors.Is(err, io.EOF) {
		return wire.Entry{}, fmt.Errorf("the backup was cut: it ends after %d of %d keys", r.count, r.Header.Keys)
	}
	if err != nil {
		return wire.Entry{}, err
	}
	if bytes.HasPrefix(line, []byte(`{"complete":`)) {
		return wire.Entry{}, r.end(line)
	}
	r.sum.Write(line)
	r.count++
	entry, err := wire.ParseEntry(line)
	if err == nil && (len(entry.Key) == 0 || entry.Revision == 0 || entry.Revision > r.Header.HighestRevision) {
		err = errors.New("it has no key, or an impossible revision")
	}
	if err != nil {
		return wire.Entry{}, fmt.Errorf("%w: line %d: %w", ErrDamaged, r.count+1, err)
	}
	return entry, nil
}

// Count is the number of keys read so far.
func (r *Reader) Count() uint64 { return r.count }

// Bytes is the number of bytes read so far.
func (r *Reader) Bytes() int64 { return r.bytes }

// SHA256 is the checksum in the last line, as hexadecimal digits; "" before it was read.
func (r *Reader) SHA256() string { return r.total }

// end verifies the last line. It returns io.EOF if the backup is complete and intact.
func (r *Reader) end(line []byte) error {
	var end End
	if err := json.Unmarshal(line, &end); err != nil {
		return fmt.Errorf("%w: its last line: %w", ErrDamaged, err)
	}
	if !end.Complete {
		reason := "no reason is given"
		if end.Problem != nil {
			reason = end.Problem.Detail
		}
		return fmt.Errorf("the backup was not completed: %s", reason)
	}
	sum := hex.EncodeToString(r.sum.Sum(nil))
	if sum != end.SHA256 || end.Count != r.count || r.Header.Keys != r.count {
		return fmt.Errorf("%w: its SHA-256 is %s and it has %d keys; there were %s and %d when it was written",
			ErrDamaged, sum, r.count, end.SHA256, end.Count)
	}
	switch _, err := r.lines.ReadByte(); {
	case err == nil:
		return fmt.Errorf("%w: something follows its last line", ErrDamaged)
	case !errors.Is(err, io.EOF): // the connection broke, so it is unknown whether more data would have followed
		return fmt.Errorf("the backup was cut: %w", err)
	}
	r.total = sum
	return io.EOF
}

// line returns the next line with its newline. The result is valid until the next call. A final
// line without a newline is returned together with io.EOF, and callers treat it as missing.
func (r *Reader) line() ([]byte, error) {
	line, err := r.lines.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		r.long = r.long[:0]
		for errors.Is(err, bufio.ErrBufferFull) {
			if r.long = append(r.long, line...); len(r.long) > wire.MaxLineBytes {
				return nil, errLongLine
			}
			line, err = r.lines.ReadSlice('\n')
		}
		r.long = append(r.long, line...)
		line = r.long
	}
	r.bytes += int64(len(line))
	return line, err
}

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

// Reader reads a backup and checks it. Only when Next has given io.EOF is it known that the backup
// is whole.
type Reader struct {
	Header Header

	lines *bufio.Reader
	long  []byte // memory for lines that do not fit into the buffer of lines
	sum   hash.Hash
	count uint64
	bytes int64
	total string // SHA-256 of the last line, once it was read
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
		return nil, fmt.Errorf("the backup has version %d of the format, and this program knows version %d only: use a newer one", r.Header.Version, version)
	}
	r.sum.Write(line)
	return r, nil
}

// ErrDamaged is what errors of Reader wrap when the backup is other than it was written. One that
// was cut, or that the server could not complete, is not damaged.
var ErrDamaged = errors.New("the backup is damaged")

var (
	errForeign  = errors.New("this is no backup of kvorum")
	errLongLine = errors.New("a line is longer than any key and value can be")
)

// foreign is the error for a first line that is no header. A server's error may stand there: curl
// without --fail writes one to the file.
func foreign(line []byte) error {
	var problem wire.Problem
	if json.Unmarshal(line, &problem) != nil || problem.Code == "" {
		return errForeign
	}
	return fmt.Errorf("%w, but an error that a server sent in its place: %s: %s", errForeign, problem.Code, problem.Detail)
}

// Next gives the next key; io.EOF: there was the last line, and all is as it was written. Other
// errors say what is wrong.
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

// end checks the last line. It gives io.EOF if all is well.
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
		return fmt.Errorf("%w: its SHA-256 is %s and it has %d keys; there were %s and %d when it was written", ErrDamaged, sum, r.count, end.SHA256, end.Count)
	}
	switch _, err := r.lines.ReadByte(); {
	case err == nil:
		return fmt.Errorf("%w: something follows its last line", ErrDamaged)
	case !errors.Is(err, io.EOF): // the connection broke: nobody knows whether this was the end
		return fmt.Errorf("the backup was cut: %w", err)
	}
	r.total = sum
	return io.EOF
}

// line gives the next line with its newline, valid until the next call. A last line without newline
// is as good as none.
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

package archive

import (
	"bufio"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"hash"
	"io"

	"github.com/kvorum/kvorum/client/wire"
)

// WriterBytes is the memory that a Writer takes.
const WriterBytes = writerBuffer + 32<<10

const writerBuffer = 64 << 10

// Writer writes a backup. An error from any method means that the destination no longer accepts
// data, so the caller should stop writing.
type Writer struct {
	out     *bufio.Writer
	sum     hash.Hash
	both    io.Writer // out and sum
	encoder *json.Encoder
	count   uint64
}

// NewWriter writes the first line.
func NewWriter(out io.Writer, header Header) (*Writer, error) {
	w := &Writer{out: bufio.NewWriterSize(out, writerBuffer), sum: sha256.New()}
	w.both = io.MultiWriter(w.out, w.sum)
	w.encoder = json.NewEncoder(w.both)
	header.Format, header.Version = format, version
	return w, w.encoder.Encode(header)
}

// Row writes a key with its value and revision.
func (w *Writer) Row(entry wire.Entry) (err error) {
	if len(entry.Value) >= wire.LargeValue {
		_, err = entry.WriteTo(w.both)
	} else {
		err = w.encoder.Encode(entry)
	}
	w.count++
	return err
}

// End writes the last line of a backup that has all keys.
func (w *Writer) End() error {
	return w.finish(End{Complete: true, Count: w.count, SHA256: hex.EncodeToString(w.sum.Sum(nil))})
}

// Fail writes the last line of a backup that could not be completed.
func (w *Writer) Fail(problem *wire.Problem) error {
	return w.finish(End{Count: w.count, Problem: problem})
}

func (w *Writer) finish(end End) error {
	if err := json.NewEncoder(w.out).Encode(end); err != nil {
		return err
	}
	return w.out.Flush()
}

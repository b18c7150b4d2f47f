package httpio

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
)

// BufferedBytes is the size up to which a body needs no write deadline. Such a body fits into
// net/http's buffer together with the usual headers, so the handler never blocks on it.
const BufferedBytes = 2 << 10

// WriteBody sends body as SendBody does.
func WriteBody(w http.ResponseWriter, body []byte) error {
	return SendBody(w, int64(len(body)), func(out io.Writer) error {
		_, err := out.Write(body)
		return err
	})
}

// SendBody calls send to write a body of size bytes (-1: not known). The connection is closed if
// the client reads nothing for streamWriteTimeout. Otherwise clients that do not read would use up
// the Limiter.
func SendBody(w http.ResponseWriter, size int64, send func(io.Writer) error) error {
	if size >= 0 && size <= BufferedBytes {
		return send(w)
	}
	out := deadlineWriter{w, http.NewResponseController(w)}
	if err := send(out); err != nil {
		return err
	}
	return out.finish()
}

// deadlineWriter sets a new write deadline for each piece of at most streamBuffer bytes. A reply
// can therefore take any amount of time, as long as the client keeps reading.
type deadlineWriter struct {
	w       http.ResponseWriter
	control *http.ResponseController
}

func (d deadlineWriter) Write(p []byte) (written int, err error) {
	for len(p) > 0 && err == nil {
		// Not every ResponseWriter has deadlines; those of net/http do.
		_ = d.control.SetWriteDeadline(time.Now().Add(streamWriteTimeout))
		var n int
		n, err = d.w.Write(p[:min(len(p), streamBuffer)])
		written, p = written+n, p[n:]
	}
	return written, err
}

// finish sends what net/http has buffered, and removes the deadline: the connection may serve other
// requests.
func (d deadlineWriter) finish() error {
	if err := d.control.Flush(); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	if err := d.control.SetWriteDeadline(time.Time{}); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}

// WriteValue sends the Value or Body of a reply, which has length bytes, as SendBody does.
func WriteValue(w http.ResponseWriter, p *kv.Reply, length int64) error {
	if length == 0 {
		return nil
	}
	if p.TrackValue != nil && p.Size > BufferedBytes {
		sent := p.TrackValue(http.NewResponseController(w), p.Size)
		defer sent()
	}
	if p.Body == nil {
		return WriteBody(w, p.Value)
	}
	return SendBody(w, length, func(out io.Writer) error {
		_, err := io.CopyN(out, p.Body, length)
		return err
	})
}

// Buffer collects the body of a streamed reply, and sends it as SendBody does.
type Buffer struct {
	*bufio.Writer
	sink deadlineWriter
}

// NewBuffer returns a buffer of size bytes.
func NewBuffer(w http.ResponseWriter, size int) Buffer {
	sink := deadlineWriter{w, http.NewResponseController(w)}
	return Buffer{bufio.NewWriterSize(sink, size), sink}
}

// Flush sends all that was written. An error means that the client has disconnected, or reads
// nothing.
func (b Buffer) Flush() error {
	if err := b.Writer.Flush(); err != nil {
		return err
	}
	return b.sink.finish()
}

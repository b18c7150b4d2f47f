package httpio

import (
	"bufio"
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// ContentTypeNDJSON is the media type of listings and batches: one JSON value per line, the last
// one a wire.End.
const ContentTypeNDJSON = "application/x-ndjson" + wire.CharsetUTF8

const (
	streamBuffer = 64 << 10 // bytes collected before they are sent
	// streamWriteTimeout is the time limit for sending one buffer. A client that reads nothing for
	// this long is disconnected. The limit leaves TCP time to retransmit a lost packet several
	// times.
	streamWriteTimeout = 30 * time.Second
)

// StreamBytes is the memory that a Stream needs, including the rows that are passing through it.
const StreamBytes = streamBuffer + 32<<10

// Stream writes NDJSON with bounded memory. Its first line begins the reply, with status 200.
type Stream struct {
	Buffer
	encoder    *json.Encoder
	results    wire.ResultEncoder
	isDocument bool
}

// NewStream prepares the headers; nothing is sent yet.
func NewStream(w http.ResponseWriter) *Stream { return newStream(w, NewBuffer(w, streamBuffer)) }

// StreamPool reuses the buffers of streams. The zero value is ready to use.
type StreamPool struct{ writers sync.Pool }

// Get is like NewStream, but takes the buffer from the pool if possible.
func (p *StreamPool) Get(w http.ResponseWriter) *Stream {
	writer, found := p.writers.Get().(*bufio.Writer)
	if !found {
		return NewStream(w)
	}
	sink := deadlineWriter{w, http.NewResponseController(w)}
	writer.Reset(sink)
	return newStream(w, Buffer{writer, sink})
}

// Put returns the stream's buffer to the pool, discarding any unsent data. The stream must not be
// used afterwards.
func (p *StreamPool) Put(s *Stream) {
	s.Reset(nil)
	p.writers.Put(s.Writer)
}

func newStream(w http.ResponseWriter, buffer Buffer) *Stream {
	h := w.Header()
	h.Set("Content-Type", ContentTypeNDJSON)
	h.Set(wire.HeaderOutcome, string(wire.Applied))
	s := &Stream{Buffer: buffer}
	s.encoder = json.NewEncoder(s.Writer)
	return s
}

// AsDocument makes Rows and End write a single JSON object instead of NDJSON. The object has the
// rows in "items", followed by the fields of wire.End. It must be called before Rows and End.
func (s *Stream) AsDocument() {
	s.sink.w.Header().Set("Content-Type", "application/json"+wire.CharsetUTF8)
	s.isDocument = true
	_, _ = s.WriteString(`{"items":[`) // the buffer keeps an error for the next write
}

// Line writes one line. An error means that the client has disconnected. A large value is encoded
// piece by piece, so that a client that does not read makes this process hold one buffer and not
// the whole line.
func (s *Stream) Line(body any) (err error) {
	switch line := body.(type) {
	case wire.Entry:
		if len(line.Value) >= wire.LargeValue {
			_, err = line.WriteTo(s.Writer)
			return err
		}
	case wire.BatchResult:
		return s.Result(&line)
	}
	return s.encoder.Encode(body)
}

// Result is Line for a result of a batch.
func (s *Stream) Result(result *wire.BatchResult) (err error) {
	if result.HasValue && len(result.Value) >= wire.LargeValue {
		_, err = result.WriteTo(s.Writer)
	} else {
		_, err = s.Write(s.results.AppendLine(s.AvailableBuffer(), result))
	}
	return err
}

// Rows writes a line for each row, until the reader disconnects. It returns the line for End.
func (s *Stream) Rows(rows kv.Rows) (end wire.End) {
	for ; ; end.Count++ {
		row, more, err := rows.Next()
		if more {
			if s.isDocument && end.Count > 0 {
				_ = s.WriteByte(',')
			}
			err = s.Line(row)
		}
		if err != nil {
			end.Problem = wire.AsError(err).Problem()
			return end
		}
		if end.Complete = !more; end.Complete {
			return end
		}
	}
}

// End writes the last line and sends everything.
func (s *Stream) End(end wire.End) error {
	line, err := json.Marshal(end)
	if err != nil {
		return err
	}
	if s.isDocument {
		line = append([]byte("],"), line[1:]...)
	}
	_, _ = s.Write(append(line, '\n')) // Flush returns the error
	return s.Flush()
}

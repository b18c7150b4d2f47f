package shardrouter

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"

	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// lineStream is an NDJSON reply of another node. close may be called at any time, also twice.
type lineStream struct {
	from    target
	reply   http.Header
	body    io.ReadCloser
	lines   *bufio.Reader
	largest int            // bytes of the largest key and value that this node takes; others may take more
	held    *budget.Holder // for the buffers, and for a line that does not fit into them
}

const (
	lineBuffer = 32 << 10
	// lineStreamBytes is what a stream takes: its buffer, what a line in it becomes, and the
	// buffers of the connection.
	lineStreamBytes = 3 * lineBuffer
)

// openLines sends a request whose reply is NDJSON. It returns the session in the reply's header. If
// there is no memory for the reply, nothing was sent. Other errors are those of send and the other
// node's refusals.
func (r *Router) openLines(ctx context.Context, to target, c call) (*lineStream, kv.Session, error) {
	s := &lineStream{from: to, largest: int(r.cfg.MaxValueBytes) + wire.MaxKeyBytes, held: r.cfg.Budget.Holder()}
	if err := httpio.TakeMemory(s.held, lineStreamBytes); err != nil {
		return nil, nil, err
	}
	seen, err := r.startLines(ctx, s, c)
	if err != nil {
		s.close()
		return nil, nil, err
	}
	return s, seen, nil
}

func (r *Router) startLines(ctx context.Context, s *lineStream, c call) (kv.Session, error) {
	response, err := r.send(ctx, s.from, c)
	if err != nil {
		return nil, err
	}
	s.body = response.Body
	if err := refusalOf(response); err != nil {
		return nil, err
	}
	seen, err := kv.ParseSession(response.Header.Get(wire.HeaderSession))
	if err != nil {
		return nil, s.broken(err)
	}
	s.reply = response.Header
	s.lines = bufio.NewReaderSize(response.Body, lineBuffer)
	return seen, nil
}

// line returns the next line, which is valid until the next call. The error is a *transportError,
// or a *wire.Error if there is no memory for this line: then the next one can be read.
func (s *lineStream) line() ([]byte, error) {
	s.held.Give(s.held.Held() - lineStreamBytes) // the memory of the previous line
	line, err := s.lines.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		line, err = s.longLine(line)
	}
	var refused *wire.Error
	switch {
	case err == nil:
		return line, nil
	case errors.As(err, &refused):
		return nil, err
	case errors.Is(err, io.EOF): // a last line without newline was cut
		err = io.ErrUnexpectedEOF
	}
	return nil, s.broken(err)
}

var errLongLine = errors.New("a line is longer than any row can be")

// longLine reads the rest of a line that does not fit into the buffer.
func (s *lineStream) longLine(part []byte) ([]byte, error) {
	var long []byte
	size, room, err := 0, true, error(bufio.ErrBufferFull)
	for {
		size += len(part)
		if size > wire.MaxLineBytes {
			return nil, errLongLine
		}
		if room && size > cap(long) {
			larger := size + size/2
			room = s.held.Take(int64(larger - cap(long)))
			if !room {
				long = nil // the rest is read and dropped
			} else {
				long = append(make([]byte, 0, larger), long...)
			}
		}
		if room {
			long = append(long, part...)
		}
		if !errors.Is(err, bufio.ErrBufferFull) {
			break
		}
		part, err = s.lines.ReadSlice('\n')
	}
	if room { // for the value that is made of the line: a byte of it has at most six in JSON
		room = s.held.Take(int64(max(size/6, min(size, s.largest))))
	}
	if err == nil && !room {
		return nil, wire.Errorf(wire.CodeOverloaded, "this node has no memory at the moment for a value of another one: try again later, or read its key alone")
	}
	return long, err
}

func (s *lineStream) broken(err error) error {
	return &transportError{to: s.from, sent: true, err: err}
}

// slots are those that the shard owned when it replied; none if the reply does not say so.
func (s *lineStream) slots() store.SlotSet {
	set, _ := store.ParseSlotSet(s.reply.Get(wire.HeaderSlots))
	return set
}

// readEnd reads to the end of the body after the last line, so that the connection can be used
// again.
func (s *lineStream) readEnd() { _, _ = s.lines.ReadByte() }

func (s *lineStream) close() {
	if s.body != nil {
		s.body.Close()
	}
	s.held.Close()
}

// endOf recognises the last line of a stream.
func endOf(line []byte) (wire.End, bool) {
	const start = `{"complete":`
	if len(line) < len(start) || string(line[:len(start)]) != start {
		return wire.End{}, false
	}
	var end wire.End
	err := json.Unmarshal(line, &end)
	return end, err == nil
}

package rpc

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
)

// lineStream is an NDJSON reply of another node. Close may be called at any time, also twice.
type lineStream struct {
	from    endpoint
	body    io.ReadCloser
	lines   *bufio.Reader
	largest int            // this node's size limit for a key plus its value; other nodes may have higher limits
	held    *budget.Holder // the memory reserved for the buffers, and for a line that does not fit into them
}

const (
	lineBuffer = 32 << 10
	// lineStreamBytes is the memory that a lineStream needs: its buffer, the decoded form of a line
	// that fits into that buffer, and the buffers of the connection.
	lineStreamBytes = 3 * lineBuffer
)

// openLines posts query as JSON, and returns the NDJSON reply. It reserves the memory for the reply
// first, and sends nothing if that fails. Any other error comes from send, or is a refusal by the
// other node.
func (e endpoint) openLines(ctx context.Context, pool pool, path string, query any) (*lineStream, error) {
	body, err := json.Marshal(query)
	if err != nil {
		return nil, err
	}
	s := &lineStream{from: e, largest: int(e.client.maxValueBytes) + wire.MaxKeyBytes, held: e.client.budget.Holder()}
	if err := httpio.TakeMemory(s.held, lineStreamBytes); err != nil {
		return nil, err
	}
	response, err := e.send(ctx, call{
		method: http.MethodPost,
		url:    url.URL{Path: path},
		body:   [][]byte{body},
		pool:   pool,
	})
	if err == nil {
		s.body, err = response.Body, e.refusalOf(response)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	s.lines = bufio.NewReaderSize(s.body, lineBuffer)
	return s, nil
}

// decode reads the next line as JSON.
func (s *lineStream) decode(into any) error {
	line, err := s.line()
	if err != nil {
		return err
	}
	if err := json.Unmarshal(line, into); err != nil {
		return s.from.lost(err)
	}
	return nil
}

// line returns the next line, which is valid until the next call. The error is a
// *kv.TransportError, or a *wire.Error if there is no memory for this line.
func (s *lineStream) line() ([]byte, error) {
	s.held.Give(s.held.Held() - lineStreamBytes) // release the memory of the previous line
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
	case errors.Is(err, io.EOF): // the reply ended before the line was complete
		err = io.ErrUnexpectedEOF
	}
	return nil, s.from.lost(err)
}

// longLine reads the rest of a line that does not fit into the buffer.
func (s *lineStream) longLine(piece []byte) (long []byte, err error) {
	for err = bufio.ErrBufferFull; ; piece, err = s.lines.ReadSlice('\n') {
		size := len(long) + len(piece)
		if size > wire.MaxLineBytes {
			return nil, errors.New("a line is longer than any row can be")
		}
		if larger := size + size/2; size > cap(long) {
			if !s.held.Take(int64(larger - cap(long))) {
				return nil, errNoMemoryForLine()
			}
			long = append(make([]byte, 0, larger), long...)
		}
		long = append(long, piece...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			break
		}
	}
	// Also reserve memory for the value that will be decoded from the line. That value has at least
	// a sixth of the line's size, because one byte takes at most six bytes in JSON.
	if err == nil && !s.held.Take(int64(max(len(long)/6, min(len(long), s.largest)))) {
		return nil, errNoMemoryForLine()
	}
	return long, err
}

func errNoMemoryForLine() error {
	return wire.Errorf(wire.CodeOverloaded, "this node has no memory at the moment for a value from another node: "+
		"try again later, or read this key in a request of its own")
}

func (s *lineStream) Close() {
	if s.body != nil {
		s.body.Close()
	}
	s.held.Close()
}

package shardrouter

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// writeStreams forwards the writes of all clients for one replica in one long request: a request
// between nodes costs more than the write that it carries. The rules are in ARCHITECTURE.md, "A
// write".
type writeStreams struct {
	// open starts the request of a stream, and returns the body of its reply. ctx ends the request.
	open func(ctx context.Context, to target, writes io.Reader) (results io.Reader, err error)

	mu      sync.Mutex
	current map[target]*writeStream // the streams that take new writes
}

// forward sends a write once, and returns its result. Errors are those of an attempt.
func (s *writeStreams) forward(ctx context.Context, to target, write replica.ForwardedWrite) (*replica.ForwardedResult, error) {
	if err := ctx.Err(); err != nil {
		return nil, &transportError{to: to, err: err}
	}
	w := &streamedWrite{write: write, done: make(chan struct{})}
	stream := s.add(to, w)
	select {
	case <-w.done:
	case <-ctx.Done():
		stream.abandon(w, ctx.Err())
	}
	if w.err != nil {
		return nil, w.err
	}
	return &w.result, nil
}

// add puts a write into the current stream to its replica, or into a new one.
func (s *writeStreams) add(to target, w *streamedWrite) *writeStream {
	s.mu.Lock()
	defer s.mu.Unlock()
	if stream := s.current[to]; stream != nil && stream.add(w) {
		return stream
	}
	stream := newWriteStream(to, w)
	if s.current == nil {
		s.current = map[target]*writeStream{}
	}
	s.current[to] = stream
	go func() {
		stream.run(s.open)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.current[to] == stream {
			delete(s.current, to)
		}
	}()
	return stream
}

// close lets each stream end with its last client.
func (s *writeStreams) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, stream := range s.current {
		stream.retire()
	}
}

// olderReleaseFor is how long a node that knows no streams is not asked for one again.
const olderReleaseFor = 5 * time.Second

// errorOfUnsent is the error of a write that a stream has ended before it was sent.
func errorOfUnsent(to target, cause error) error {
	var refusal *wire.Error
	if errors.As(cause, &refusal) && refusal.Outcome() == wire.NotApplied {
		return refusal
	}
	return &transportError{to: to, err: cause}
}

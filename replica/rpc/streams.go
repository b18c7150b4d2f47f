package rpc

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// pathStream is the key stream: one long call for the small reads and writes of all clients,
// because a call costs more than the request that it carries. Its reply begins at once. The rules
// are in README.md.
const pathStream = "/v1/shard/key-stream"

const (
	// streamIdle is how long a router keeps a stream without requests. A replica waits longer: a
	// write that is on its way when it closes the stream would be unknown.
	streamIdle = 10 * time.Second
	// maxPending writes of a stream wait for the log at most. The next requests are not read yet.
	maxPending = 4096
	// maxStreamedBytes bounds the value and the conditions, so that a request does not delay the
	// others.
	maxStreamedBytes = 8 << 10
	// maxStreamedValueBytes does the same for the value that a get returns.
	maxStreamedValueBytes = wire.MaxAutoBatchValueBytes
)

func fitsStream(req *kv.Request) bool {
	size := len(req.Value)
	for _, tags := range []*kv.Tags{req.ReadConditions.Match, req.ReadConditions.NoneMatch} {
		if tags != nil {
			size += len(tags.Revisions) * binary.MaxVarintLen64
		}
	}
	return req.Operation != kv.Head && size <= maxStreamedBytes
}

func isRefusal(err error, code wire.Code) bool {
	refusal, ok := err.(*wire.Error)
	return ok && refusal.Code == code
}

// keyStreams has a node's streams to the replicas of others.
type keyStreams struct {
	open streamOpener

	mu      sync.Mutex
	current map[endpoint]*keyStream // the streams that take new requests
}

// streamOpener is the type of endpoint.openStream.
type streamOpener func(to endpoint, ctx context.Context, path string, body io.Reader) (io.Reader, error)

// execute sends a request at most once.
func (s *keyStreams) execute(ctx context.Context, to endpoint, req *kv.Request) (kv.Reply, error) {
	if err := ctx.Err(); err != nil {
		return kv.Reply{}, to.unsent(err)
	}
	w := &streamedRequest{request: req, isRead: req.Operation.Reads(), done: make(chan struct{})}
	var tooLate <-chan time.Time
	if w.isRead && req.AttemptTimeout > 0 {
		timer := time.NewTimer(req.AttemptTimeout)
		defer timer.Stop()
		tooLate = timer.C
	}
	stream := s.add(to, w)
	select {
	case <-w.done:
	case <-tooLate:
		stream.abandon(w, fmt.Errorf("no answer within %s: %w", req.AttemptTimeout, context.DeadlineExceeded))
	case <-ctx.Done():
		stream.abandon(w, ctx.Err())
	}
	return w.result.Reply, w.result.Err
}

// add puts a request into the current stream to its replica, or into a new one.
func (s *keyStreams) add(to endpoint, w *streamedRequest) *keyStream {
	s.mu.Lock()
	defer s.mu.Unlock()
	if stream := s.current[to]; stream != nil && stream.add(w) {
		return stream
	}
	stream := newKeyStream(to, w)
	if s.current == nil {
		s.current = map[endpoint]*keyStream{}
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
func (s *keyStreams) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, stream := range s.current {
		stream.retire()
	}
}

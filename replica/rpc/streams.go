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

// pathStream is the path of the key stream: a single long-running call that carries the small reads
// and writes of all clients to one replica. It exists because an HTTP call costs more than the
// small request that it would carry. The server begins its reply immediately. README.md states the
// rules.
const pathStream = "/v1/shard/key-stream"

const (
	// streamIdle is how long a router keeps an unused stream open. The replica waits longer before
	// it closes the stream, because a write that is on its way at that moment would have an unknown
	// outcome.
	streamIdle = 10 * time.Second
	// maxPending limits how many writes of a stream may wait for the log. At that limit, the server
	// stops reading further requests.
	maxPending = 4096
	// maxStreamedBytes limits the size of a request in a stream, so that a large request does not
	// delay the others.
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
	//nolint:errorlint // a refusal that is wrapped in another error does not prove the outcome
	refusal, ok := err.(*wire.Error)
	return ok && refusal.Code == code
}

// keyStreams holds this node's key streams to replicas on other nodes.
type keyStreams struct {
	open streamOpener

	mu      sync.Mutex
	current map[endpoint]*keyStream // the streams that take new requests
}

// streamOpener is the type of endpoint.openStream.
type streamOpener func(to endpoint, ctx context.Context, path string, body io.Reader) (io.Reader, error)

// execute sends a request through a key stream and waits for the result. It never sends the request
// more than once.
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

// close retires all streams, so that each ends when its last request has ended.
func (s *keyStreams) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, stream := range s.current {
		stream.retire()
	}
}

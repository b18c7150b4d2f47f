package rpc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

const (
	// streamOpenTimeout bounds the time until the reply to a new stream begins.
	streamOpenTimeout = 3 * dialTimeout
	// streamSuspectAfter is how long the requests in a stream may wait without any reply before new
	// requests are sent through a new stream.
	streamSuspectAfter = time.Second
)

var (
	errStreamUnused  = errors.New("no client waits for this stream")
	errStreamTimeout = fmt.Errorf("no answer within %s: %w", streamOpenTimeout, context.DeadlineExceeded)
)

// streamedRequest is a read or write in a stream. The stream's mu guards it until done is closed.
type streamedRequest struct {
	request *kv.Request
	isRead  bool
	sent    bool // some byte of the request may have left this node
	ended   bool
	done    chan struct{} // closed when result is set
	result  kv.Result
}

// keyStream is the client end of one call of pathStream. It also serves as the request body of that
// call: Read returns the encoded requests, but only after the server's reply has begun.
type keyStream struct {
	to     endpoint
	ctx    context.Context // ends with the stream
	cancel context.CancelCauseFunc
	wake   chan struct{} // holds a value when Read may have something to send
	frames []byte        // the encoded requests that are being sent; used only by Read
	read   int           // how many bytes of frames Read has already returned

	mu struct {
		sync.Mutex
		unsent     []*streamedRequest
		unanswered map[uint64]*streamedRequest // by id
		nextID     uint64
		waiters    int       // how many requests in unsent and unanswered still have a waiting client
		progress   time.Time // when the last result arrived, or when a request was added while none was waiting
		accepted   bool      // the reply has begun
		retired    bool      // the stream accepts no more requests, and ends when its last waiter is gone
	}
}

func newKeyStream(to endpoint, first *streamedRequest) *keyStream {
	s := &keyStream{to: to, wake: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	s.mu.unanswered = map[uint64]*streamedRequest{}
	s.add(first)
	return s
}

// add queues a request, and reports whether the stream has accepted it. A stream that has waited
// for a reply for longer than streamSuspectAfter accepts no more requests. Its connection may be
// dead, and every write sent into it would end with an unknown outcome.
func (s *keyStream) add(w *streamedRequest) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.waiters == 0 {
		s.mu.progress = time.Now()
	} else if time.Since(s.mu.progress) > streamSuspectAfter {
		s.mu.retired = true
	}
	if s.mu.retired {
		return false
	}
	s.mu.waiters++
	s.mu.unsent = append(s.mu.unsent, w)
	s.signal()
	return true
}

// signal wakes Read if it has something to send. The caller holds mu.
func (s *keyStream) signal() {
	if s.mu.accepted && len(s.mu.unsent) > 0 {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// end sets the result of a request and wakes its client. It does nothing if the request has already
// ended, for example because its client gave up. The caller holds mu.
func (s *keyStream) end(w *streamedRequest, result kv.Result) {
	if w.ended {
		return
	}
	w.ended, w.result, w.request = true, result, nil
	close(w.done)
	if s.mu.waiters--; s.mu.waiters == 0 && s.mu.retired {
		s.cancel(errStreamUnused)
	}
}

// abandon ends a request whose client has stopped waiting. If that was the last waiting client, the
// stream ends too. The router's limits count only waiting clients, so they would not bound the
// resources of a stream without clients.
func (s *keyStream) abandon(w *streamedRequest, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !w.ended && s.mu.waiters == 1 {
		s.mu.retired = true
	}
	s.end(w, kv.Result{Err: &kv.TransportError{To: s.to.String(), Sent: w.sent, Err: cause}})
}

func (s *keyStream) retire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.retired = true; s.mu.waiters == 0 {
		s.cancel(errStreamUnused)
	}
}

// Read implements io.Reader. It waits for requests.
func (s *keyStream) Read(p []byte) (int, error) {
	for s.read == len(s.frames) {
		select {
		case <-s.wake:
		case <-s.ctx.Done():
			return 0, context.Cause(s.ctx)
		}
		runtime.Gosched() // yield first, because under load more requests are about to arrive and can share the packet
		s.encodeUnsent(len(p))
	}
	n := copy(p, s.frames[s.read:])
	s.read += n
	return n, nil
}

// encodeUnsent encodes waiting requests into frames until it has produced at least the given number
// of bytes, or no request is left.
func (s *keyStream) encodeUnsent(bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frames, s.read = s.frames[:0], 0
	for len(s.mu.unsent) > 0 && len(s.frames) < bytes {
		w := s.mu.unsent[0]
		s.mu.unsent[0], s.mu.unsent = nil, s.mu.unsent[1:]
		if !w.ended {
			w.sent, s.frames = true, append(appendRequest(s.frames, s.mu.nextID, w.request), w.request.Value...)
			s.mu.unanswered[s.mu.nextID] = w
			s.mu.nextID++
		}
	}
	s.signal()
}

// run makes the call, and returns when all requests of the stream have ended.
func (s *keyStream) run(open streamOpener) {
	timeout := time.AfterFunc(streamOpenTimeout, func() { s.cancel(errStreamTimeout) })
	results, err := open(s.to, s.ctx, pathStream, s)
	timeout.Stop()
	if err == nil {
		err = s.receive(bufio.NewReaderSize(results, streamBufferBytes))
	}
	if cause := context.Cause(s.ctx); cause != nil {
		err = cause
	}
	s.fail(err)
}

// receive delivers each result to its request, until reading the reply fails.
func (s *keyStream) receive(results *bufio.Reader) error {
	s.mu.Lock()
	s.mu.accepted = true
	s.signal()
	s.mu.Unlock()
	idle := time.AfterFunc(streamIdle, s.retire)
	defer idle.Stop()
	for replies := newReplyReader(results); ; {
		if err := replies.decode(); err != nil {
			return err
		}
		f := &replies.last
		if !f.isValid(s.isRead(f.id)) || (f.refusal == nil && f.reply.Size > maxStreamedValueBytes) {
			return errMalformedFrame
		}
		result, err := replies.result()
		if err == nil {
			err = s.answer(replies.last.id, result)
		}
		if err != nil {
			return err
		}
		if results.Buffered() == 0 {
			idle.Reset(streamIdle)
		}
	}
}

func (s *keyStream) isRead(id uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.mu.unanswered[id]
	return w != nil && w.isRead
}

func (s *keyStream) answer(id uint64, result kv.Result) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := s.mu.unanswered[id]
	if w == nil {
		return errUnasked
	}
	delete(s.mu.unanswered, id)
	s.mu.progress = time.Now()
	// If the replica is closing or was removed, retire the stream. The node may get a new replica
	// of the shard, which only a new stream would reach.
	s.mu.retired = s.mu.retired || isRefusal(result.Err, wire.CodeDraining)
	s.end(w, result)
	return nil
}

// fail ends the stream and all its requests. The outcome of writes that were sent is unknown;
// writes that were not sent are not applied.
func (s *keyStream) fail(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.retired = true
	s.cancel(cause)
	for _, id := range slices.Sorted(maps.Keys(s.mu.unanswered)) {
		s.end(s.mu.unanswered[id], kv.Result{Err: s.to.lost(cause)})
	}
	notSent := s.to.unsent(cause)
	if refusal, ok := errors.AsType[*wire.Error](cause); ok && refusal.Outcome() == wire.NotApplied {
		notSent = refusal
	}
	for _, w := range s.mu.unsent {
		s.end(w, kv.Result{Err: notSent})
	}
	s.mu.unsent, s.mu.unanswered = nil, nil
}

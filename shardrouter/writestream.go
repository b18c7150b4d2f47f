package shardrouter

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"time"

	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

// streamOpenTimeout bounds the time until the reply to a new stream begins.
const streamOpenTimeout = 3 * dialTimeout

var (
	errStreamUnused  = errors.New("no client waits for this stream")
	errStreamUnasked = errors.New("a result came for no write")
	errStreamSilent  = fmt.Errorf("no answer within %s: %w", streamOpenTimeout, context.DeadlineExceeded)
)

// streamedWrite is a write in a stream. The stream's mu guards it until done is closed.
type streamedWrite struct {
	write  replica.ForwardedWrite
	sent   bool // a byte of it may have left this node
	ended  bool
	done   chan struct{} // closed when result or err is set
	result replica.ForwardedResult
	err    error
}

// writeStream is one request to replica.PathWrites. It is the body of that request: Read gives the
// writes, but only after the reply has begun.
type writeStream struct {
	to     target
	ctx    context.Context // ends with the stream
	cancel context.CancelCauseFunc
	wake   chan struct{} // has a token when Read may have something to send
	frames []byte        // Read's own: those of sent writes
	read   int           // so many bytes of frames were read

	mu struct {
		sync.Mutex
		unsent     []*streamedWrite
		unanswered []*streamedWrite // in the order in which they were sent
		waiters    int              // writes of both lists that have not ended
		progress   time.Time        // of the last result, or of a write that came when none waited
		accepted   bool             // the reply has begun
		retired    bool             // it takes no more writes, and ends with its last waiter
		refusal    error            // of an older release, for all writes
	}
}

func newWriteStream(to target, first *streamedWrite) *writeStream {
	s := &writeStream{to: to, wake: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	s.add(first)
	return s
}

// add reports whether the stream has taken the write. One whose replica has been silent for
// suspectAfter takes none: its connection may be lost, and each write would be unknown.
func (s *writeStream) add(w *streamedWrite) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.waiters == 0 {
		s.mu.progress = time.Now()
	} else if time.Since(s.mu.progress) > suspectAfter {
		s.mu.retired = true
	}
	if s.mu.retired {
		return false
	}
	s.mu.waiters++
	if s.mu.refusal != nil {
		s.end(w, s.mu.refusal)
		return true
	}
	s.mu.unsent = append(s.mu.unsent, w)
	s.signal()
	return true
}

// signal wakes Read if it has something to send. The caller holds mu.
func (s *writeStream) signal() {
	if s.mu.accepted && len(s.mu.unsent) > 0 {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// end wakes the client of a write, unless it has given up. The caller holds mu.
func (s *writeStream) end(w *streamedWrite, err error) {
	if w.ended {
		return
	}
	w.ended, w.err, w.write = true, err, replica.ForwardedWrite{}
	close(w.done)
	if s.mu.waiters--; s.mu.waiters == 0 && s.mu.retired {
		s.cancel(errStreamUnused)
	}
}

// abandon ends a write whose client waits no more. With the last client the stream ends, too: only
// clients count against the limits of the router.
func (s *writeStream) abandon(w *streamedWrite, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !w.ended && s.mu.waiters == 1 {
		s.mu.retired = true
	}
	s.end(w, &transportError{to: s.to, sent: w.sent, err: cause})
}

func (s *writeStream) retire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.retired = true; s.mu.waiters == 0 {
		s.cancel(errStreamUnused)
	}
}

// Read implements io.Reader. It waits for writes.
func (s *writeStream) Read(p []byte) (int, error) {
	for s.read == len(s.frames) {
		select {
		case <-s.wake:
		case <-s.ctx.Done():
			return 0, context.Cause(s.ctx)
		}
		runtime.Gosched() // under load more writes are just about to come
		s.encodeUnsent(len(p))
	}
	n := copy(p, s.frames[s.read:])
	s.read += n
	return n, nil
}

// encodeUnsent makes the frames of writes until they have so many bytes.
func (s *writeStream) encodeUnsent(bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frames, s.read = s.frames[:0], 0
	for len(s.mu.unsent) > 0 && len(s.frames) < bytes {
		if w := popFirst(&s.mu.unsent); !w.ended {
			w.sent, s.frames = true, w.write.AppendFrame(s.frames)
			s.mu.unanswered = append(s.mu.unanswered, w)
		}
	}
	s.signal()
}

func popFirst(list *[]*streamedWrite) *streamedWrite {
	first := (*list)[0]
	(*list)[0], *list = nil, (*list)[1:]
	return first
}

// run makes the request, and returns when all writes of the stream have ended.
func (s *writeStream) run(open func(context.Context, target, io.Reader) (io.Reader, error)) {
	silence := time.AfterFunc(streamOpenTimeout, func() { s.cancel(errStreamSilent) })
	results, err := open(s.ctx, s.to, s)
	silence.Stop()
	if err == nil {
		err = s.receive(bufio.NewReaderSize(results, replica.FrameReaderBytes))
	} else if errors.Is(err, &wire.Error{Code: wire.CodeNoSuchPath}) {
		s.refuseAll(err)
	}
	if cause := context.Cause(s.ctx); cause != nil {
		err = cause
	}
	s.fail(err)
}

// receive gives each result to its write, until the reply fails.
func (s *writeStream) receive(results *bufio.Reader) error {
	s.mu.Lock()
	s.mu.accepted = true
	s.signal()
	s.mu.Unlock()
	idle := time.AfterFunc(replica.WriteStreamIdle, s.retire)
	defer idle.Stop()
	for {
		result, err := replica.ReadForwardedResult(results)
		if err == nil {
			err = s.answer(result)
		}
		if err != nil {
			return err
		}
		if results.Buffered() == 0 {
			idle.Reset(replica.WriteStreamIdle)
		}
	}
}

func (s *writeStream) answer(result replica.ForwardedResult) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.unanswered) == 0 {
		return errStreamUnasked
	}
	w := popFirst(&s.mu.unanswered)
	s.mu.progress = time.Now()
	if result.Err == nil {
		w.result = result // not read by a client that has given up
		s.end(w, nil)
		return nil
	}
	// The node may have a new replica of the shard, which only a new stream reaches.
	s.mu.retired = s.mu.retired || result.Err.Code == wire.CodeDraining
	s.end(w, result.Err)
	return nil
}

// refuseAll answers all writes with the refusal of an older release, for olderReleaseFor.
func (s *writeStream) refuseAll(refusal error) {
	s.mu.Lock()
	s.mu.refusal = refusal
	for _, w := range s.mu.unsent {
		s.end(w, refusal)
	}
	s.mu.Unlock()
	select {
	case <-time.After(olderReleaseFor):
	case <-s.ctx.Done():
	}
}

// fail ends the stream. Its sent writes are unknown, and the others are not applied.
func (s *writeStream) fail(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.retired = true
	s.cancel(cause)
	for _, w := range s.mu.unanswered {
		s.end(w, &transportError{to: s.to, sent: true, err: cause})
	}
	for _, w := range s.mu.unsent {
		s.end(w, errorOfUnsent(s.to, cause))
	}
	s.mu.unsent, s.mu.unanswered = nil, nil
}

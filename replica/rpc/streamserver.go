package rpc

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
)

// servedStream is the server end of one call of pathStream.
type servedStream struct {
	server  *replicaServer
	control *http.ResponseController
	running sync.WaitGroup
	// willFlush is true while a goroutine is about to flush: see flushTogether.
	willFlush atomic.Bool

	mu    sync.Mutex
	out   io.Writer
	frame []byte
}

type servedRequest struct {
	id      uint64
	request kv.Request
	arrived time.Time
	pending kv.PendingWrite
}

// serveStream reads the requests of a stream and starts each of them. A second goroutine waits for
// the writes and sends their replies.
func (s *replicaServer) serveStream(w http.ResponseWriter, req *http.Request) {
	stream := &servedStream{server: s, control: http.NewResponseController(w), out: w}
	if err := stream.control.EnableFullDuplex(); err != nil {
		httpio.Fail(w, err)
		return
	}
	w.Header().Set("Content-Type", contentTypeFrames)
	stream.flush()
	pending := make(chan *servedRequest, maxPending)
	stream.running.Go(func() { stream.awaitWrites(req.Context(), pending) })
	defer stream.running.Wait()
	defer close(pending)
	frames := frameReader{from: bufio.NewReaderSize(req.Body, streamBufferBytes)}
	for extended := (time.Time{}); ; {
		if time.Since(extended) > time.Second {
			extended = time.Now()
			// without this, the HTTP server's read deadline would end the stream
			_ = stream.control.SetReadDeadline(extended.Add(2*streamIdle + s.cfg.RequestTimeout))
		}
		content, err := frames.next()
		if err != nil {
			return // the router treats the outcome of all unanswered writes as unknown
		}
		stream.start(req.Context(), bytes.Clone(content), pending)
	}
}

func (s *servedStream) start(ctx context.Context, content []byte, pending chan<- *servedRequest) {
	w := &servedRequest{arrived: time.Now()}
	var err error
	w.id, w.request, err = decodeRequest(content, s.server.cfg.MaxValueBytes)
	switch {
	case err != nil:
	case w.request.Operation == kv.Head:
		err = wire.Invalid("the key stream takes no HEAD")
	case s.server.isRemoved.Load():
		// Without this check, a removed replica would keep answering stale reads for as long as the
		// stream lasts.
		err = wire.Errorf(wire.CodeDraining, "the replica of shard %d was removed from this node: ask another node",
			s.server.shard)
	}
	if err != nil {
		s.refuse(w, err)
		return
	}
	if starter, ok := s.server.replica.(kv.WriteStarter); ok && !w.request.Operation.Reads() {
		w.pending = starter.StartWrite(&w.request)
	}
	if w.pending == nil {
		s.executeAside(ctx, w)
		return
	}
	pending <- w
}

// awaitWrites waits for the pending writes in order, and sends their replies. It flushes only when
// it is about to block, so the replies for one log entry share a packet. ctx ends if the connection
// fails.
func (s *servedStream) awaitWrites(ctx context.Context, pending <-chan *servedRequest) {
	for w := range pending {
		bounded, cancel := ctx, func() {}
		if !w.pending.HasEnded() {
			s.flush()
			bounded, cancel = s.bounded(ctx, w)
		}
		if reply, err := w.pending.Wait(bounded); reply.Code == wire.CodeLocked {
			s.executeAside(ctx, w)
		} else {
			s.send(w, &reply, err)
		}
		cancel()
		if len(pending) == 0 {
			s.flush()
		}
	}
}

// executeAside executes a request in a separate goroutine, so that it does not delay the other
// requests of the stream. It is used for reads, and for writes that must wait for a lock or a read.
// The request counts against the server's limits as if it were a separate call.
func (s *servedStream) executeAside(ctx context.Context, w *servedRequest) {
	if err := s.server.limiter.Enter(); err != nil {
		s.refuse(w, err)
		return
	}
	s.running.Go(func() {
		defer s.server.limiter.Leave()
		execute := s.write
		if w.request.Operation.Reads() {
			execute = s.read
		}
		reply, err := execute(ctx, w)
		s.send(w, &reply, err)
		s.flushTogether()
	})
}

func (s *servedStream) write(ctx context.Context, w *servedRequest) (kv.Reply, error) {
	held := s.server.cfg.Budget.Holder()
	defer held.Close()
	if err := httpio.TakeMemory(held, int64(len(w.request.Value))); err != nil {
		return kv.Reply{}, err
	}
	ctx, cancel := s.bounded(ctx, w)
	defer cancel()
	return s.server.replica.Execute(ctx, &w.request)
}

// read executes a read, which gives up at the same time as the router does. It passes the time
// limit as AttemptTimeout rather than as a deadline in ctx, because a context deadline would cost a
// timer for every read.
func (s *servedStream) read(ctx context.Context, w *servedRequest) (kv.Reply, error) {
	if limit, asked := s.server.cfg.RequestTimeout, &w.request.AttemptTimeout; *asked <= 0 || *asked > limit {
		*asked = limit
	}
	reply, err := s.server.replica.Execute(ctx, &w.request)
	if err == nil && reply.Size > maxStreamedValueBytes {
		return kv.Reply{}, kv.SendAlone("the value is large")
	}
	return reply, err
}

func (s *servedStream) bounded(ctx context.Context, w *servedRequest) (context.Context, context.CancelFunc) {
	return context.WithDeadline(ctx, w.arrived.Add(s.server.cfg.RequestTimeout))
}

func (s *servedStream) refuse(w *servedRequest, err error) {
	s.send(w, &kv.Reply{}, err)
	s.flush()
}

func (s *servedStream) send(w *servedRequest, reply *kv.Reply, err error) {
	operation := "writes"
	if w.request.Operation == kv.Get {
		operation = kv.Get.String()
	}
	s.server.countKey(operation, reply, err, w.arrived)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frame = append(appendReply(s.frame[:0], w.id, reply, err), reply.Value...)
	_, _ = s.out.Write(s.frame) // the error can be ignored, because serveStream notices a broken connection
}

func (s *servedStream) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.control.Flush()
}

// flushTogether flushes after yielding, so that other goroutines can add their replies first. All
// reads of one ReadIndex round finish at the same moment, and this lets their replies share a
// packet.
func (s *servedStream) flushTogether() {
	if s.willFlush.Swap(true) {
		return
	}
	runtime.Gosched()
	s.willFlush.Store(false)
	s.flush()
}

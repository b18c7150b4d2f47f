package rpc

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// pathWrites is the write stream: one long call for the small writes of all clients, because a call
// costs more than the write that it carries. Its reply begins at once. The rules are in README.md.
const pathWrites = "/v1/shard/write-stream"

const (
	// writeStreamIdle is how long a router keeps a stream without writes. A replica waits longer: a
	// write that is on its way when it closes the stream would be unknown.
	writeStreamIdle = 10 * time.Second
	// maxPending writes of a stream wait for the log at most. The next ones are not read yet.
	maxPending = 4096
	// maxStreamedBytes bounds value and conditions, so that a write does not delay the others.
	maxStreamedBytes = 8 << 10
)

func fitsStream(req *kv.Request) bool {
	size := len(req.Value)
	for _, tags := range []*kv.Tags{req.Conditions.Match, req.Conditions.NoneMatch} {
		if tags != nil {
			size += len(tags.Revisions) * binary.MaxVarintLen64
		}
	}
	return !req.Operation.Reads() && size <= maxStreamedBytes
}

func isDraining(err error) bool {
	refusal, ok := err.(*wire.Error)
	return ok && refusal.Code == wire.CodeDraining
}

// writeStreams has a node's streams to the replicas of others.
type writeStreams struct {
	open streamOpener

	mu      sync.Mutex
	current map[endpoint]*writeStream // the streams that take new writes
}

// streamOpener is the type of endpoint.openStream.
type streamOpener func(to endpoint, ctx context.Context, path string, body io.Reader) (io.Reader, error)

// execute sends a write at most once.
func (s *writeStreams) execute(ctx context.Context, to endpoint, req *kv.Request) (kv.Reply, error) {
	if err := ctx.Err(); err != nil {
		return kv.Reply{}, to.unsent(err)
	}
	w := &streamedWrite{request: req, done: make(chan struct{})}
	stream := s.add(to, w)
	select {
	case <-w.done:
	case <-ctx.Done():
		stream.abandon(w, ctx.Err())
	}
	return w.result.Reply, w.result.Err
}

// add puts a write into the current stream to its replica, or into a new one.
func (s *writeStreams) add(to endpoint, w *streamedWrite) *writeStream {
	s.mu.Lock()
	defer s.mu.Unlock()
	if stream := s.current[to]; stream != nil && stream.add(w) {
		return stream
	}
	stream := newWriteStream(to, w)
	if s.current == nil {
		s.current = map[endpoint]*writeStream{}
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

// servedStream is one call of pathWrites at the replica's node.
type servedStream struct {
	server  *replicaServer
	control *http.ResponseController
	running sync.WaitGroup

	mu    sync.Mutex
	out   io.Writer
	frame []byte
}

type servedWrite struct {
	id      uint64
	request kv.Request
	arrived time.Time
	pending kv.PendingWrite
}

// serveWrites starts the writes of a stream. A second goroutine sends their replies.
func (s *replicaServer) serveWrites(w http.ResponseWriter, req *http.Request) {
	stream := &servedStream{server: s, control: http.NewResponseController(w), out: w}
	if err := stream.control.EnableFullDuplex(); err != nil {
		httpio.Fail(w, err)
		return
	}
	w.Header().Set("Content-Type", contentTypeFrames)
	stream.flush()
	pending := make(chan *servedWrite, maxPending)
	stream.running.Go(func() { stream.awaitWrites(req.Context(), pending) })
	defer stream.running.Wait()
	defer close(pending)
	frames := frameReader{from: bufio.NewReaderSize(req.Body, streamBufferBytes)}
	for extended := (time.Time{}); ; {
		if time.Since(extended) > time.Second {
			extended = time.Now()
			_ = stream.control.SetReadDeadline(extended.Add(2*writeStreamIdle + s.cfg.RequestTimeout)) // else the read fails
		}
		content, err := frames.next()
		if err != nil {
			return // the router takes all writes without a reply as unknown
		}
		stream.start(req.Context(), bytes.Clone(content), pending)
	}
}

func (s *servedStream) start(ctx context.Context, content []byte, pending chan<- *servedWrite) {
	w := &servedWrite{arrived: time.Now()}
	var err error
	w.id, w.request, err = decodeRequest(content, s.server.cfg.MaxValueBytes)
	if err == nil && w.request.Operation.Reads() {
		err = wire.Invalid("the write stream takes no reads")
	}
	if err != nil {
		s.refuse(w, err)
		return
	}
	if starter, ok := s.server.replica.(kv.WriteStarter); ok {
		w.pending = starter.StartWrite(&w.request)
	}
	if w.pending == nil {
		s.executeAside(ctx, w)
		return
	}
	pending <- w
}

// awaitWrites sends what it has before it waits, so that the replies for one log entry share a
// packet. If the connection fails, ctx ends.
func (s *servedStream) awaitWrites(ctx context.Context, pending <-chan *servedWrite) {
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

// executeAside gives a goroutine to a write that has to wait for a lock or a read, so that it
// delays no other. It counts against the limits as a call of its own would.
func (s *servedStream) executeAside(ctx context.Context, w *servedWrite) {
	if err := s.server.limiter.Enter(); err != nil {
		s.refuse(w, err)
		return
	}
	s.running.Go(func() {
		defer s.server.limiter.Leave()
		held := s.server.cfg.Budget.Holder()
		defer held.Close()
		if err := httpio.TakeMemory(held, int64(len(w.request.Value))); err != nil {
			s.refuse(w, err)
			return
		}
		ctx, cancel := s.bounded(ctx, w)
		defer cancel()
		reply, err := s.server.replica.Execute(ctx, &w.request)
		s.send(w, &reply, err)
		s.flush()
	})
}

func (s *servedStream) bounded(ctx context.Context, w *servedWrite) (context.Context, context.CancelFunc) {
	return context.WithDeadline(ctx, w.arrived.Add(s.server.cfg.RequestTimeout))
}

func (s *servedStream) refuse(w *servedWrite, err error) {
	s.send(w, &kv.Reply{}, err)
	s.flush()
}

func (s *servedStream) send(w *servedWrite, reply *kv.Reply, err error) {
	s.server.countKey("writes", reply, err, w.arrived)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frame = append(appendReply(s.frame[:0], w.id, reply, err), reply.Value...)
	_, _ = s.out.Write(s.frame) // serveWrites notices a broken connection
}

func (s *servedStream) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	_ = s.control.Flush()
}

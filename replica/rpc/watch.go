package rpc

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// pathWatch takes a kv.ShardWatch. The first line of the reply is the revision from
// kv.Subscription.Start, and each further line is a kv.WatchUpdate.
const pathWatch = "/v1/shard/watch"

func (s *replicaServer) serveWatch(w http.ResponseWriter, req *http.Request) {
	start, held, queue := time.Now(), s.cfg.Budget.Holder(), kv.NewWatchQueue(s.cfg.Budget)
	defer held.Close()
	defer queue.Close()
	subscription, err := s.beginWatch(w, req, held, queue)
	s.finish(w, "watch", start, err)
	if err == nil {
		defer subscription.Close()
		if stream := httpio.NewStream(w); stream.Line(subscription.Start()) == nil {
			sendUpdates(req.Context(), stream, subscription, queue)
		}
	}
}

// beginWatch starts a watch. A watch counts against the limit of requests in flight only during
// this call.
func (s *replicaServer) beginWatch(
	w http.ResponseWriter, req *http.Request, held *budget.Holder, queue *kv.WatchQueue,
) (kv.Subscription, error) {
	if err := s.limiter.Enter(); err != nil {
		return nil, err
	}
	defer s.limiter.Leave()
	var query kv.ShardWatch
	if err := httpio.ReadJSON(w, req, s.cfg.Budget, &query); err != nil {
		return nil, err
	}
	if err := httpio.TakeMemory(held, httpio.StreamBytes); err != nil {
		return nil, err
	}
	ctx, cancel := s.bounded(req)
	defer cancel()
	return s.replica.Watch(ctx, query, queue)
}

// sendUpdates returns when the watch has ended, or the other node has disconnected.
func sendUpdates(ctx context.Context, stream *httpio.Stream, subscription kv.Subscription, queue *kv.WatchQueue) {
	for requested := time.Now(); stream.Flush() == nil; {
		updates, ok := queue.Wait(ctx.Done(), kv.HeartbeatInterval)
		if !ok {
			return
		}
		if time.Since(requested) >= kv.BusyPositionInterval {
			requested = time.Now()
			subscription.RequestPosition()
		}
		for i := range updates {
			if stream.Line(&updates[i]) != nil || updates[i].Err != nil {
				_ = stream.Flush()
				return
			}
		}
	}
}

func (c replicaClient) Watch(ctx context.Context, query kv.ShardWatch, queue *kv.WatchQueue) (kv.Subscription, error) {
	if !c.client.watches.enter(c.node) {
		return nil, kv.ErrTooManyWatches
	}
	stream, err := c.openLines(ctx, poolOfWatches, pathWatch, query)
	if err != nil {
		c.client.watches.leave(c.node)
		return nil, err
	}
	s := &remoteSubscription{body: stream.body}
	if err := stream.decode(&s.start); err != nil {
		stream.Close()
		c.client.watches.leave(c.node)
		return nil, err
	}
	s.reading.Go(func() {
		defer c.client.watches.leave(c.node)
		defer stream.Close()
		receiveUpdates(stream, queue)
	})
	return s, nil
}

// receiveUpdates copies updates from the stream to the queue until the stream ends. The watcher
// receives the end of the stream as an error.
func receiveUpdates(stream *lineStream, queue *kv.WatchQueue) {
	for {
		var update kv.WatchUpdate
		err := stream.decode(&update)
		if err == nil && update == (kv.WatchUpdate{}) {
			err = stream.from.lost(errors.New("an update is empty"))
		}
		if refusal, isRefusal := errors.AsType[*wire.Error](err); isRefusal { // there is no memory for the line
			update = kv.WatchUpdate{Err: refusal}
		} else if err != nil {
			update = kv.WatchUpdate{Err: wire.Errorf(wire.CodeUnreachable, "%v", err)}
		}
		queue.PushCopy(update)
		if update.Err != nil {
			return
		}
	}
}

// remoteSubscription is a watch at another node.
type remoteSubscription struct {
	start   store.Revision
	body    io.Closer
	reading sync.WaitGroup
}

func (s *remoteSubscription) Start() store.Revision { return s.start }

// RequestPosition does nothing, because sendUpdates on the other node requests positions
// periodically.
func (s *remoteSubscription) RequestPosition() {}

func (s *remoteSubscription) Close() {
	_ = s.body.Close() // ends the reader
	s.reading.Wait()
}

// remoteWatches counts this node's watches at each other node. When all connections to a node are
// in use, a new watch is refused instead of waiting for a connection, because the existing watches
// may never end.
type remoteWatches struct {
	mu     sync.Mutex
	byNode map[string]int // guarded by mu
}

// enter reserves a connection for one more watch, and reports whether one was available. If so, the
// caller must call leave later.
func (w *remoteWatches) enter(node string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byNode[node] == maxConnections {
		return false
	}
	if w.byNode == nil {
		w.byNode = map[string]int{}
	}
	w.byNode[node]++
	return true
}

func (w *remoteWatches) leave(node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byNode[node]--; w.byNode[node] == 0 {
		delete(w.byNode, node)
	}
}

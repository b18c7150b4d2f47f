package client

import (
	"context"
	"net/url"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// The rules are under "Auto-batches" in DESIGN.md.
const (
	// queueDepth is the number of requests that a queue may have in flight before further calls
	// wait. With two, the next request has already reached the leader when the leader finishes
	// replicating the previous log entry.
	queueDepth = 2
	// maxBatchWait is the longest time that a request counts as in flight. It is therefore also the
	// longest time that a call waits in a queue.
	maxBatchWait = 10 * time.Millisecond
	// A batch that reaches one of these sizes is sent at once, because it already fills a log
	// entry.
	fullBatchCalls = 512
	fullBatchBytes = 256 << 10
	// refusalPause is how long calls are sent as single requests after a server or proxy has
	// refused a whole batch.
	refusalPause = 10 * time.Second
)

// batcher decides which calls share a request.
type batcher struct {
	sender  *sender
	table   *tableCache
	maxWait time.Duration // see maxBatchWait

	mu          sync.Mutex // guards the fields below, all queues, and the batches that are not sent yet
	queues      map[queueKey]*queue
	pausedUntil time.Time // see refusalPause
}

// queueKey is what calls must have in common to share a request. Separate queues ensure that reads
// do not wait for the disk writes of other calls, and that no call waits for a shard or node that
// it does not need.
type queueKey struct {
	scheme, host string
	user         *url.Userinfo
	shard        int // unknownShard if the client has no slot table
	write        bool
}

const unknownShard = -1

type queue struct {
	underWay int        // the number of requests in flight
	open     *autoBatch // the batch that collects the waiting calls, or nil if none are waiting
	lastSize int        // the body size of the last batch in bytes, used to size the next buffer
}

// attemptShared is like sender.attempt, but may send r in one batch with concurrent calls.
func (b *batcher) attemptShared(ctx context.Context, r *request, endpoint *url.URL) (*reply, *Error) {
	if r.line.Op == "" || b.sender.config.DisableAutoBatch || ctx.Err() != nil {
		return b.sender.attempt(ctx, r, endpoint)
	}
	b.awaitTable(ctx, r, endpoint)
	call, ended := b.enqueue(ctx, r, endpoint)
	if call == nil {
		defer ended()
	} else if result, failure := call.wait(); result != nil || failure != nil {
		return result, failure
	}
	return b.sender.attempt(ctx, r, endpoint)
}

// enqueue adds r to a batch and returns the batched call. If it returns a nil call, the caller must
// send r as a single request and call ended afterwards.
func (b *batcher) enqueue(ctx context.Context, r *request, endpoint *url.URL) (call *batchedCall, ended func()) {
	key := queueKey{endpoint.Scheme, endpoint.Host, endpoint.User, unknownShard, r.write}
	table := b.table.current.Load()
	if shard, ok := wire.ShardOf(table, r.key); ok {
		key.shard = int(shard)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	q := b.queues[key]
	if q == nil {
		q = &queue{}
		b.queues[key] = q
	}
	if q.underWay < queueDepth {
		return nil, b.countRequest(q)
	}
	if q.open == nil {
		if table == nil {
			b.table.refresh.start()
		}
		if key.shard == unknownShard || time.Now().Before(b.pausedUntil) {
			return nil, func() {}
		}
		q.open = newAutoBatch(endpoint, r.write, q.lastSize)
	}
	call = q.open.add(ctx, r)
	if len(q.open.calls) == fullBatchCalls || len(q.open.body) >= fullBatchBytes {
		b.sendOpenBatch(q)
	}
	return call, nil
}

// countRequest counts a request as in flight until ended is called or maxWait has passed. The
// caller holds mu.
func (b *batcher) countRequest(q *queue) (ended func()) {
	q.underWay++
	release := func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if q.underWay--; q.open != nil {
			b.sendOpenBatch(q)
		}
	}
	slow := time.AfterFunc(b.maxWait, release)
	return func() {
		if slow.Stop() {
			release()
		}
	}
}

// sendOpenBatch sends the queue's open batch. It first removes the batch from the queue, because a
// get that joined a batch after it was sent could miss a write that was acknowledged before the get
// began. The caller holds mu.
func (b *batcher) sendOpenBatch(q *queue) {
	p, ended := q.open, b.countRequest(q)
	q.open, q.lastSize = nil, len(p.body)
	p.leave() // drop the queue's count in p.waiting
	go func() {
		if p.send(b.sender); p.isRefusedAsBatch() {
			b.mu.Lock()
			b.pausedUntil = time.Now().Add(refusalPause)
			b.mu.Unlock()
		}
		close(p.done)
		// Count the request as in flight until all callers have taken their results. Callers in a
		// loop make their next call at once. If the queue had room by then, the first of them would
		// be sent alone and occupy a whole log entry while the others wait.
		<-p.ctx.Done()
		ended()
	}()
}

// awaitTable waits for the first slot table if r would have to wait for a connection anyway.
// Otherwise thousands of calls that a new client gets at once would all be sent as single requests.
func (b *batcher) awaitTable(ctx context.Context, r *request, endpoint *url.URL) {
	if b.table.current.Load() != nil || b.table.isUnavailable.Load() ||
		!b.sender.connections.isFull(laneOf(r, endpoint.Host, nil)) {
		return
	}
	select {
	case <-b.table.refresh.start():
	case <-ctx.Done():
	}
}

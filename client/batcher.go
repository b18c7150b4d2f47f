package client

import (
	"context"
	"net/url"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// The rules are under "Auto-batches" in README.md.
const (
	// queueDepth is how many requests of a queue may be under way before calls wait. So the next
	// one is at the leader when its log entry in flight ends.
	queueDepth = 2
	// maxBatchWait is how long a request counts as under way, and so the longest wait of a call.
	maxBatchWait = 10 * time.Millisecond
	// A batch of this size is sent at once. It fills a log entry.
	fullBatchCalls = 512
	fullBatchBytes = 256 << 10
	// refusalPause is how long calls go alone after a server or proxy has refused a batch as such.
	refusalPause = 10 * time.Second
)

// batcher decides which calls share a request.
type batcher struct {
	sender  *sender
	routes  *routes
	maxWait time.Duration // see maxBatchWait

	mu          sync.Mutex // guards the rest, all queues, and batches that are not sent yet
	queues      map[queueKey]*queue
	pausedUntil time.Time // see refusalPause
	tableAsked  time.Time
}

// queueKey is what calls must have in common to share a request. So reads do not wait for a disk,
// and no call waits for another shard or node than its own.
type queueKey struct {
	scheme, host string
	user         *url.Userinfo
	shard        int // unknownShard without a slot table
	write        bool
}

const unknownShard = -1

type queue struct {
	underWay int        // requests
	open     *autoBatch // the calls that wait; nil: none
	lastSize int        // of a batch's body, in bytes: the next one is probably similar
}

// attemptShared is attempt, in one request with other calls if there are any.
func (b *batcher) attemptShared(ctx context.Context, r *request, endpoint *url.URL) (*reply, *Error) {
	if r.line.Op == "" || b.sender.config.DisableAutoBatch || ctx.Err() != nil {
		return b.sender.attempt(ctx, r, endpoint)
	}
	call, ended := b.enqueue(ctx, r, endpoint)
	if call == nil {
		defer ended()
	} else if result, failure := call.wait(); result != nil || failure != nil {
		return result, failure
	}
	return b.sender.attempt(ctx, r, endpoint)
}

// enqueue adds r to a batch. If it returns no call, the caller sends r alone and then calls ended.
func (b *batcher) enqueue(ctx context.Context, r *request, endpoint *url.URL) (call *batchedCall, ended func()) {
	key := queueKey{endpoint.Scheme, endpoint.Host, endpoint.User, unknownShard, r.write}
	table := b.routes.table.Load()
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
		b.startTableFetch()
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

// countRequest counts a request as under way until ended is called, at most for maxWait. The caller
// holds mu.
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

// sendOpenBatch takes the batch out of the queue first: a get that joined it later could miss a
// write that was acknowledged before the get began. The caller holds mu.
func (b *batcher) sendOpenBatch(q *queue) {
	p, ended := q.open, b.countRequest(q)
	q.open, q.lastSize = nil, len(p.body)
	p.leave() // the queue's share
	go func() {
		if p.send(b.sender); p.isRefusedAsBatch() {
			b.mu.Lock()
			b.pausedUntil = time.Now().Add(refusalPause)
			b.mu.Unlock()
		}
		close(p.done)
		// Callers in a loop come back at once. If the request ended before they have their results,
		// the first of them would go alone, and take a whole log entry while the others wait.
		<-p.ctx.Done()
		ended()
	}()
}

// startTableFetch fetches a missing or old slot table, while calls go on. The caller holds mu.
func (b *batcher) startTableFetch() {
	isNeeded := b.routes.table.Load() == nil || b.routes.stale.Load()
	if isNeeded && time.Since(b.tableAsked) > tableTimeout {
		b.tableAsked = time.Now()
		go b.routes.freshTable(context.Background())
	}
}

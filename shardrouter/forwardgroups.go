package shardrouter

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/kvorum/kvorum/httpapi"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/wire"
)

const (
	// groupWait is the longest time that a write waits for an earlier request to the same replica.
	groupWait = 10 * time.Millisecond
	// groupBytes bounds the writes of one request, with room for the brackets of their list.
	groupBytes = httpapi.MaxJSONBytes - 2
	// largestGroupedWrite is where encoding a write costs about as much as a request of its own.
	largestGroupedWrite = 8 << 10
)

// forwardGroups forwards the writes of several clients in one request: a request between nodes
// costs more than the write that it carries. A write waits only while another request to the same
// replica is under way. The rules are in ARCHITECTURE.md, "A write".
type forwardGroups struct {
	// send makes one request. It returns one result for each write, or an error for all of them.
	send func(context.Context, target, []replica.ForwardedWrite) ([]replica.ForwardedResult, error)

	mu     sync.Mutex
	queues map[target]*forwardQueue // of the replicas to which a request is under way
}

// forwardQueue is guarded by forwardGroups.mu.
type forwardQueue struct {
	requests int         // under way
	waiting  *writeGroup // nil: no write waits
}

// writeGroup has the writes of one request.
type writeGroup struct {
	writes []replica.ForwardedWrite
	bytes  int
	timer  *time.Timer // sends it after groupWait; nil if it did not wait

	abandoned int                // writes whose clients wait no more; guarded by forwardGroups.mu
	cancel    context.CancelFunc // ends the request; nil until it is sent

	done    chan struct{} // closed when results or err is set
	results []replica.ForwardedResult
	err     error
}

// forward sends a write once, and returns its result. Errors are those of an attempt.
func (f *forwardGroups) forward(ctx context.Context, to target, write replica.ForwardedWrite) (*replica.ForwardedResult, error) {
	if err := ctx.Err(); err != nil {
		return nil, &transportError{to: to, err: err}
	}
	group, position := f.join(to, write)
	select {
	case <-group.done:
	case <-ctx.Done():
		return nil, &transportError{to: to, sent: f.abandon(to, group), err: ctx.Err()}
	}
	if group.err != nil {
		return nil, group.err
	}
	result := &group.results[position]
	if result.Err != nil {
		return nil, result.Err
	}
	return result, nil
}

// abandon notes that a client waits no more, and reports whether its write may reach the replica.
// A group ends with its last client: only clients count against the limits of the router.
func (f *forwardGroups) abandon(to target, group *writeGroup) (mayArrive bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if group.abandoned++; group.abandoned < len(group.writes) {
		return true
	}
	if group.cancel != nil {
		group.cancel()
		return true
	}
	group.timer.Stop()
	f.queues[to].waiting = nil
	return false
}

// join adds a write to the group that is sent next.
func (f *forwardGroups) join(to target, write replica.ForwardedWrite) (group *writeGroup, position int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	queue := f.queues[to]
	if queue == nil {
		queue = &forwardQueue{}
		f.queues[to] = queue
	}
	if queue.waiting != nil && queue.waiting.bytes+write.EncodedBytes() > groupBytes {
		f.sendWaiting(to, queue)
	}
	if queue.waiting == nil {
		queue.waiting = &writeGroup{done: make(chan struct{})}
	}
	group = queue.waiting
	group.writes = append(group.writes, write)
	group.bytes += write.EncodedBytes()
	if queue.requests == 0 {
		f.sendWaiting(to, queue)
	} else if group.timer == nil {
		group.timer = time.AfterFunc(groupWait, func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			if queue.waiting == group {
				f.sendWaiting(to, queue)
			}
		})
	}
	return group, len(group.writes) - 1
}

// sendWaiting starts the request of the group that waits. The caller holds mu.
func (f *forwardGroups) sendWaiting(to target, queue *forwardQueue) {
	group := queue.waiting
	queue.waiting = nil
	queue.requests++
	if group.timer != nil {
		group.timer.Stop()
	}
	ctx, cancel := context.WithCancel(context.Background())
	group.cancel = cancel
	go func() {
		defer cancel()
		group.results, group.err = f.send(ctx, to, group.writes)
		f.mu.Lock()
		defer f.mu.Unlock()
		close(group.done)
		queue.requests--
		if queue.waiting != nil {
			f.sendWaiting(to, queue)
		} else if queue.requests == 0 {
			delete(f.queues, to)
		}
	}()
}

// sendWrites is forwardGroups.send.
func (r *Router) sendWrites(ctx context.Context, to target, writes []replica.ForwardedWrite) ([]replica.ForwardedResult, error) {
	ctx, cancel := context.WithTimeout(ctx, r.cfg.RequestTimeout)
	defer cancel()
	var results []replica.ForwardedResult
	if err := r.ask(ctx, to, http.MethodPost, replica.PathWrites, writes, &results); err != nil {
		return nil, err
	}
	if len(results) != len(writes) {
		return nil, &transportError{to: to, sent: true, err: fmt.Errorf("%d results for %d writes", len(results), len(writes))}
	}
	for _, result := range results {
		if result.Err == nil {
			continue
		}
		if _, known := wire.Codes[result.Err.Code]; !known { // of a newer release
			result.Err.Code = wire.CodeInternal
		}
	}
	return results, nil
}

// forwardInGroup is forward for a write that can share a request with others.
func (k *keyRequest) forwardInGroup(ctx context.Context, to target, write replica.ForwardedWrite) error {
	result, err := k.router.groups.forward(ctx, to, write)
	isOlderRelease := errors.Is(err, &wire.Error{Code: wire.CodeNoSuchPath})
	if isOlderRelease || err == nil && result.SendAlone {
		return k.forward(ctx, to)
	}
	k.router.metrics.countForward(err)
	if err != nil {
		return err
	}
	k.router.noteEpoch(uint64(result.Epoch))
	k.answer(result.Reply(k.req, to.node, to.shard))
	return nil
}

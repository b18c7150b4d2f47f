package client

import (
	"context"
	"net/url"
	"sync"
	"time"
)

// The rules are under "Packs" in ARCHITECTURE.md.
const (
	// queueDepth is how many requests of a queue may be under way before calls wait. A leader, too,
	// works on two log entries at a time.
	queueDepth = 2
	// maxPackWait is how long a request counts as under way, and so the longest wait of a call.
	maxPackWait = 10 * time.Millisecond
	// A pack of this size is sent at once. It fills a log entry.
	fullPackCalls = 512
	fullPackBytes = 256 << 10
	// refusalPause is how long calls go alone after a server or proxy has refused a pack as such.
	refusalPause = 10 * time.Second
)

// packer decides which calls share a request.
type packer struct {
	maxWait time.Duration // see maxPackWait

	mu          sync.Mutex // guards the rest, all queues, and packs that are not sent yet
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
	underWay int   // requests
	open     *pack // the calls that wait; nil: none
	lastSize int   // of a pack's body, in bytes: the next one is probably similar
}

// attemptShared is attempt, in one request with other calls if there are any.
func (c *Client) attemptShared(ctx context.Context, r *request, endpoint *url.URL) (*reply, *Error) {
	if r.packed.Op == "" || c.config.DisablePacking || ctx.Err() != nil {
		return c.attempt(ctx, r, endpoint)
	}
	call, ended := c.enqueue(ctx, r, endpoint)
	if call == nil {
		defer ended()
	} else if result, failure := call.wait(); result != nil || failure != nil {
		return result, failure
	}
	return c.attempt(ctx, r, endpoint)
}

// enqueue adds r to a pack. If it returns no call, the caller sends r alone and then calls ended.
func (c *Client) enqueue(ctx context.Context, r *request, endpoint *url.URL) (call *packedCall, ended func()) {
	key := queueKey{endpoint.Scheme, endpoint.Host, endpoint.User, unknownShard, r.write}
	table := c.routes.table.Load()
	if slot, ok := slotOf(table, r.key); ok {
		key.shard = int(table.Slots[slot])
	}
	c.packer.mu.Lock()
	defer c.packer.mu.Unlock()
	q := c.packer.queues[key]
	if q == nil {
		q = &queue{}
		c.packer.queues[key] = q
	}
	if q.underWay < queueDepth {
		return nil, c.countRequest(q)
	}
	if q.open == nil {
		c.askForTable()
		if key.shard == unknownShard || time.Now().Before(c.packer.pausedUntil) {
			return nil, func() {}
		}
		q.open = newPack(endpoint, r.write, q.lastSize)
	}
	call = q.open.add(ctx, r)
	if len(q.open.calls) == fullPackCalls || len(q.open.body) >= fullPackBytes {
		c.sendOpenPack(q)
	}
	return call, nil
}

// countRequest counts a request as under way until ended is called, at most for maxWait. The caller
// holds packer.mu.
func (c *Client) countRequest(q *queue) (ended func()) {
	q.underWay++
	release := func() {
		c.packer.mu.Lock()
		defer c.packer.mu.Unlock()
		if q.underWay--; q.open != nil {
			c.sendOpenPack(q)
		}
	}
	slow := time.AfterFunc(c.packer.maxWait, release)
	return func() {
		if slow.Stop() {
			release()
		}
	}
}

// sendOpenPack takes the pack out of the queue first: a get that joined it later could miss a write
// that was acknowledged before the get began. The caller holds packer.mu.
func (c *Client) sendOpenPack(q *queue) {
	p, ended := q.open, c.countRequest(q)
	q.open, q.lastSize = nil, len(p.body)
	p.leave() // the queue's share
	go func() {
		if p.send(c); p.isRefusedAsPack() {
			c.packer.mu.Lock()
			c.packer.pausedUntil = time.Now().Add(refusalPause)
			c.packer.mu.Unlock()
		}
		close(p.done)
		// Callers in a loop come back at once. If the request ended before they have their results,
		// the first of them would go alone, and take a whole log entry while the others wait.
		<-p.ctx.Done()
		ended()
	}()
}

// askForTable fetches a missing or old slot table, while calls go on. The caller holds packer.mu.
func (c *Client) askForTable() {
	isNeeded := c.routes.table.Load() == nil || c.routes.stale.Load()
	if isNeeded && time.Since(c.packer.tableAsked) > tableTimeout {
		c.packer.tableAsked = time.Now()
		go c.freshTable(context.Background())
	}
}

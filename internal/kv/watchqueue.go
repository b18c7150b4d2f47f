package kv

import (
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
)

// maxQueuedUpdates and maxQueuedBytes limit the updates that may wait for a slow watcher. They do
// not apply to the backlog that is queued before the first call of Wait or Take.
const (
	maxQueuedUpdates = 10_000
	maxQueuedBytes   = 4 << 20
)

// With a memory budget below fullLimitsBudget, both limits shrink in proportion, so that a single
// watcher cannot keep more than a seventh of the budget. They shrink no further than for
// leastLimitsBudget.
const (
	fullLimitsBudget  = 7 * maxQueuedBytes
	leastLimitsBudget = fullLimitsBudget / 100
)

// WatchQueue passes updates from the replicas that push them to the one goroutine that sends them
// to the client. If that reader is too slow, the queue appends an error and accepts no further
// updates.
type WatchQueue struct {
	wake                 chan struct{} // has a token when updates were added
	maxUpdates, maxBytes int

	mu struct {
		sync.Mutex
		updates []WatchUpdate
		bytes   int
		started bool // the reader has taken the first updates
		ended   bool // an error was queued or Close was called, so updates are ignored

		copies  *budget.Holder // memory of copied updates that are queued or still being sent
		sending int64          // bytes in copies that belong to updates that the reader has taken
	}
}

// NewWatchQueue returns an empty queue. The caller must Close it.
func NewWatchQueue(memory *budget.Budget) *WatchQueue {
	size := min(max(memory.Limit(), leastLimitsBudget), fullLimitsBudget)
	q := &WatchQueue{
		wake:       make(chan struct{}, 1),
		maxUpdates: int(maxQueuedUpdates * size / fullLimitsBudget),
		maxBytes:   int(maxQueuedBytes * size / fullLimitsBudget),
	}
	q.mu.copies = memory.Holder()
	return q
}

// Close gives the memory back to the budget. Later updates are ignored. It may be called twice.
func (q *WatchQueue) Close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.updates, q.mu.ended = nil, true
	q.mu.copies.Close()
}

// Push adds an update from a local replica. It never blocks, and it ignores all updates after an
// error. It does not charge the memory budget, because all local watchers share one copy of a
// change. Charging each of them for a large value would end most watches for memory that they do
// not use.
func (q *WatchQueue) Push(update WatchUpdate) { q.push(update, 0) }

// PushCopy is like Push, for an update received from another node. Each watcher has its own copy of
// such an update, so it is charged to the memory budget. If it does not fit, the queue ends with an
// error.
func (q *WatchQueue) PushCopy(update WatchUpdate) {
	switch {
	case update.Change != nil:
		q.push(update, int64(changeOverhead+update.Change.bytes()))
	case update.Position != nil:
		q.push(update, positionBytes)
	default:
		q.push(update, 0)
	}
}

// What updates take in memory besides keys and values, in bytes.
const (
	changeOverhead = 200
	positionBytes  = 64
)

func (c *KeyChange) bytes() int { return len(c.Key) + len(c.Value) + len(c.PreviousValue) }

func (q *WatchQueue) push(update WatchUpdate, copied int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.ended {
		return
	}
	// The limit applies to the earlier changes. A single change may be larger than the limit, and
	// the position that follows that change must not end the queue either.
	isFull := len(q.mu.updates) >= q.maxUpdates
	if update.Change != nil {
		isFull = isFull || q.mu.bytes > q.maxBytes
		q.mu.bytes += update.Change.bytes()
	}
	switch {
	case q.mu.started && isFull:
		update = WatchUpdate{
			Err: wire.Errorf(wire.CodeWatchSlow,
				"the changes were read too slowly, and too many are queued: resume the watch after the last event id"),
		}
	case copied > 0 && !q.mu.copies.Take(copied):
		update = WatchUpdate{
			Err: wire.Errorf(wire.CodeWatchSlow,
				"this node has no memory for more unread changes: resume the watch after the last event id"),
		}
	}
	q.mu.updates = append(q.mu.updates, update)
	q.mu.ended = update.Err != nil
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Wait returns all updates that were pushed since the previous call, waiting up to timeout if there
// are none. It reports false once done is closed. The caller must be finished with the updates from
// the previous call, because Wait returns their memory to the budget.
func (q *WatchQueue) Wait(done <-chan struct{}, timeout time.Duration) ([]WatchUpdate, bool) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for {
		select {
		case <-done: // checked first, so that a steady stream of updates cannot hide it
			return nil, false
		default:
		}
		if updates := q.Take(); len(updates) > 0 {
			return updates, true
		}
		select {
		case <-q.wake: // may be a stale signal for updates that were already taken
		case <-timer.C:
			return nil, true
		case <-done:
			return nil, false
		}
	}
}

// NeedsReading reports whether a reader that is busy with other work should turn to the queue,
// because the queue has ended or has reached a tenth of a limit.
func (q *WatchQueue) NeedsReading() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.ended || len(q.mu.updates) >= q.maxUpdates/10 || q.mu.bytes >= q.maxBytes/10
}

// Take is like Wait, but returns at once if there are no updates.
func (q *WatchQueue) Take() []WatchUpdate {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.sending > 0 { // avoid contention on the shared budget, which most watches never use
		q.mu.copies.Give(q.mu.sending)
	}
	q.mu.sending = q.mu.copies.Held()
	updates := q.mu.updates
	q.mu.updates, q.mu.bytes, q.mu.started = nil, 0, true
	return updates
}

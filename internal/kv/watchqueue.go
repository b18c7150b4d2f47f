package kv

import (
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
)

// maxQueuedUpdates and maxQueuedBytes bound what waits for a slow watcher, besides the changes that
// it asked for at the beginning.
const (
	maxQueuedUpdates = 10_000
	maxQueuedBytes   = 4 << 20
)

// WatchQueue is between the replicas that push updates and the one goroutine that sends them. When
// its reader is too slow it ends with an error: then nothing more is queued.
type WatchQueue struct {
	wake chan struct{} // has a token when updates were added

	mu struct {
		sync.Mutex
		updates []WatchUpdate
		bytes   int
		started bool // the reader has taken the first updates
		ended   bool // the last one is an error

		copies  *budget.Holder // for copies that wait here, or that the reader still sends
		sending int64          // the part of copies that the reader has taken
	}
}

// NewWatchQueue returns an empty queue. The caller must Close it.
func NewWatchQueue(memory *budget.Budget) *WatchQueue {
	q := &WatchQueue{wake: make(chan struct{}, 1)}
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

// Push adds an update of a local replica. It never blocks. After an error it ignores all further
// ones. The budget is not charged: all watchers share a change, so one large value would end most
// of them for memory that they do not take.
func (q *WatchQueue) Push(update WatchUpdate) { q.push(update, 0) }

// PushCopy is Push for an update of another node, of which each watcher has its own copy. The queue
// ends if the budget has no memory for it.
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
	if update.Change != nil {
		q.mu.bytes += update.Change.bytes()
	}
	switch {
	case q.mu.started && (len(q.mu.updates) >= maxQueuedUpdates || q.mu.bytes > maxQueuedBytes):
		update = WatchUpdate{Err: wire.Errorf(wire.CodeWatchSlow, "the changes were read too slowly, and too many wait: go on after the last position")}
	case copied > 0 && !q.mu.copies.Take(copied):
		update = WatchUpdate{Err: wire.Errorf(wire.CodeWatchSlow, "this node has no memory for more changes that wait to be read: go on after the last position")}
	}
	q.mu.updates = append(q.mu.updates, update)
	q.mu.ended = update.Err != nil
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// Wait returns all updates that were pushed since the last call, or none if timeout is over. It
// reports false when done is closed. The caller must not keep the updates of the last call.
func (q *WatchQueue) Wait(done <-chan struct{}, timeout time.Duration) ([]WatchUpdate, bool) {
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	for {
		select {
		case <-done: // also if there are always more updates
			return nil, false
		default:
		}
		if updates := q.take(); len(updates) > 0 {
			return updates, true
		}
		select {
		case <-q.wake: // perhaps for updates that were taken before
		case <-timer.C:
			return nil, true
		case <-done:
			return nil, false
		}
	}
}

func (q *WatchQueue) take() []WatchUpdate {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.mu.sending > 0 { // all goroutines share the budget: most watches need not touch it
		q.mu.copies.Give(q.mu.sending)
	}
	q.mu.sending = q.mu.copies.Held()
	updates := q.mu.updates
	q.mu.updates, q.mu.bytes, q.mu.started = nil, 0, true
	return updates
}

package controller

import (
	"context"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// proposalQueue holds the writes that wait, and decides when the next log entry is due. It keeps
// order: writes that one goroutine starts one after the other are applied in that order.
type proposalQueue struct {
	*env
	meter windowMeter

	mu struct {
		sync.Mutex
		queue []*Proposal
		// What ends transactions: it comes first, and is not held back, as others wait for it.
		urgent   []*Proposal
		bytes    int  // of both
		inFlight int  // entries proposed and not yet ended
		inGap    bool // the window's gap after the last entry is not over
		closed   bool
		hold     hold
		pauses   int // see pauseForTransfer
	}
	due await.Signal // an entry may be due: the proposer then calls take
}

// mayPropose reports whether the next entry is due. The caller holds mu.
func (q *proposalQueue) mayPropose() bool {
	window := q.meter.window()
	if q.mu.inFlight >= window.entries+extraEntries || q.mu.pauses > 0 {
		return false
	}
	if len(q.mu.urgent) > 0 {
		return true
	}
	if len(q.mu.queue) == 0 || q.mu.hold.id != "" {
		return false
	}
	return q.isFull() || q.mu.inFlight == 0 || q.mu.inFlight < window.entries && !q.mu.inGap
}

// isFull reports whether an entry would not hold more writes than wait now. The caller holds mu.
func (q *proposalQueue) isFull() bool {
	t := &q.cfg.Tuning
	return len(q.mu.queue) >= t.BatchOperations || q.mu.bytes >= t.BatchBytes
}

// signal wakes the proposer if an entry is due. The caller holds mu.
func (q *proposalQueue) signal() {
	if q.mayPropose() {
		q.due.Send()
	}
}

// entryDone is called when an entry is no longer in flight.
func (q *proposalQueue) entryDone() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.inFlight--
	if q.mu.inFlight == 0 {
		q.mu.hold.idle.Fire()
	}
	q.signal()
}

func (q *proposalQueue) enqueue(p *Proposal) {
	t := &q.cfg.Tuning
	q.mu.Lock()
	switch {
	case q.mu.closed:
		q.mu.Unlock()
		p.finish(kv.Applied{}, newError(wire.CodeDraining, "node "+q.cfg.Node+" is shutting down: ask another node"))
		return
	case len(q.mu.queue) >= t.QueueOperations, q.mu.bytes+p.size > t.QueueBytes && len(q.mu.queue) > 0:
		q.mu.Unlock()
		q.metrics.refused.Inc()
		p.finish(kv.Applied{}, newError(wire.CodeOverloaded, "too many writes are waiting: slow down and try again"))
		return
	}
	if q.isUrgent(p) {
		q.mu.urgent = append(q.mu.urgent, p)
	} else {
		q.mu.queue = append(q.mu.queue, p)
	}
	q.mu.bytes += p.size
	q.signal()
	q.mu.Unlock()
}

// isUrgent reports whether a write comes before all others. A commit has the values of a client, so
// many or large ones could take all entries. The caller holds mu.
func (q *proposalQueue) isUrgent(p *Proposal) bool {
	t := &q.cfg.Tuning
	if p.command.Kind == store.CommandCommit && q.mu.hold.id == "" {
		return len(q.mu.urgent) < t.BatchOperations/2 && p.size <= t.BatchBytes/t.BatchOperations
	}
	if p.command.Kind == store.CommandForget && q.mu.hold.id != "" {
		return false // nobody waits for it, and it would disturb the backup
	}
	return p.command.Kind.EndsTransaction()
}

func (q *proposalQueue) queued() (operations, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.mu.queue), q.mu.bytes
}

func (q *proposalQueue) inFlight() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.mu.inFlight
}

// take removes the next batch from the queue: as many writes as fit into one entry, without those
// that were cancelled. It returns nil if no entry is due. The batch is in flight until entryDone is
// called.
func (q *proposalQueue) take() []*Proposal {
	t := &q.cfg.Tuning
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.mayPropose() {
		return nil
	}
	batch := make([]*Proposal, 0, min(len(q.mu.urgent)+len(q.mu.queue), t.BatchOperations))
	size := 0
	take := func(queue []*Proposal) []*Proposal {
		taken := 0
		for _, p := range queue {
			if len(batch) == t.BatchOperations || (len(batch) > 0 && size+p.size > t.BatchBytes) {
				break
			}
			taken++
			q.mu.bytes -= p.size
			if p.state.CompareAndSwap(proposalQueued, proposalProposed) {
				batch = append(batch, p)
				size += p.size
			}
		}
		rest := copy(queue, queue[taken:])
		clear(queue[rest:])
		return queue[:rest]
	}
	q.mu.urgent = take(q.mu.urgent)
	if q.mu.hold.id == "" {
		q.mu.queue = take(q.mu.queue)
	}
	if len(batch) > 0 {
		q.mu.inFlight++
		q.beginGap()
	} else {
		q.signal() // all of them were cancelled: look at the rest
	}
	return batch
}

// beginGap makes the next entry wait, unless it waits for the end of this one anyway. The caller
// holds mu.
func (q *proposalQueue) beginGap() {
	window := q.meter.window()
	if window.entries == 1 || q.mu.inGap {
		return
	}
	q.mu.inGap = true
	time.AfterFunc(window.gap, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.mu.inGap = false
		q.signal()
	})
}

// close answers all writes that were not proposed as not applied.
func (q *proposalQueue) close() {
	q.mu.Lock()
	queue := append(q.mu.urgent, q.mu.queue...)
	q.mu.urgent, q.mu.queue, q.mu.bytes, q.mu.closed = nil, nil, 0, true
	q.mu.Unlock()
	for _, p := range queue {
		if p.state.CompareAndSwap(proposalQueued, proposalCancelled) {
			p.finish(kv.Applied{}, newError(wire.CodeDraining, "node "+q.cfg.Node+" is shutting down: ask another node"))
		}
	}
}

// MaxHold is how long writes are held at most.
const MaxHold = time.Second

// All holds together take one part in holdDivisor of the time. This is a token bucket: a hold may
// begin while the earlier holds exceed that fraction by no more than its burst. Backups have the
// larger burst, so that listings cannot prevent a backup. It covers all attempts of one backup.
const (
	holdDivisor  = 10
	listingBurst = 200 * time.Millisecond
	backupBurst  = 2 * time.Second
)

// hold keeps writes in the proposer's queue for a moment, so that a reader finds the shard at rest.
type hold struct {
	id    string // of the backup or listing that holds the writes; "": they are not held
	since time.Time
	next  time.Time // no other hold begins before
	timer *time.Timer
	idle  await.Broadcast // fires when no entry is in flight any more

	repaid time.Time // when the holds so far will be back at their fraction of the time
}

// hold begins a hold, unless another one is under way or ended a moment ago.
func (q *proposalQueue) hold(wanted kv.Hold) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	h, now := &q.mu.hold, time.Now()
	if h.id != "" || now.Before(h.next) {
		return false
	}
	burst := backupBurst
	if wanted.ForListing {
		burst = listingBurst
	}
	if h.repaid.Sub(now) > holdDivisor*burst {
		return false
	}
	h.id, h.since = wanted.ID, now
	h.timer = time.AfterFunc(MaxHold, func() { q.release(wanted.ID) })
	return true
}

func (q *proposalQueue) release(id string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	h := &q.mu.hold
	if id == "" || h.id != id {
		return
	}
	h.timer.Stop()
	now := time.Now()
	h.id, h.next = "", now.Add(now.Sub(h.since))
	h.repaid = h.since.Add(max(h.repaid.Sub(h.since), 0) + holdDivisor*now.Sub(h.since))
	q.signal()
}

// pauseForTransfer keeps all new writes waiting until resume is called, urgent ones too. Raft would
// step down with entries in flight, and their outcome would be unknown. It waits for those only
// half an election timeout: the transfer may be meant to replace a slow leader.
func (q *proposalQueue) pauseForTransfer(ctx context.Context) (resume func()) {
	q.addPauses(1)
	ctx, cancel := context.WithTimeout(ctx, q.cfg.Tuning.ElectionTimeout/2)
	defer cancel()
	q.awaitIdle(ctx)
	return sync.OnceFunc(func() { q.addPauses(-1) })
}

func (q *proposalQueue) addPauses(n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.pauses += n
	q.signal()
}

// awaitIdle waits until no entry is in flight. It reports false if ctx ends first.
func (q *proposalQueue) awaitIdle(ctx context.Context) bool {
	for {
		idle := q.mu.hold.idle.Wait()
		if q.inFlight() == 0 {
			return true
		}
		select {
		case <-idle:
		case <-ctx.Done():
			return false
		}
	}
}

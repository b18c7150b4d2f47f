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

// proposalQueue holds the writes that wait to be proposed, and decides when the next log entry is
// due. It preserves order: writes that one goroutine starts in sequence are applied in that order.
type proposalQueue struct {
	*env
	meter windowMeter

	mu struct {
		sync.Mutex
		queue []*Proposal
		// urgent holds the commands that finish transactions. Other writes may be waiting for their
		// locks, so these commands are proposed first, even during a hold. The same applies to the
		// tick that the holder itself asks for.
		urgent   []*Proposal
		bytes    int  // total size of queue and urgent
		inFlight int  // entries that were proposed and have no result yet
		inGap    bool // less than window.gap has passed since the last entry
		closed   bool
		hold     hold
		pauses   int // see pauseForTransfer
	}
	due await.Signal // tells the proposer that an entry may be due, so that it calls take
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
	return q.isFull() || q.mu.inFlight == 0 || (q.mu.inFlight < window.entries && !q.mu.inGap)
}

// isFull reports whether enough writes are queued to fill an entry. The caller holds mu.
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

// isUrgent reports whether a write is proposed ahead of the ordinary queue. Outside a hold, commits
// are urgent only while they are small and few. They carry a client's values, so they could
// otherwise fill every entry and starve other writes. The caller holds mu.
func (q *proposalQueue) isUrgent(p *Proposal) bool {
	t := &q.cfg.Tuning
	if p.command.Kind == store.CommandCommit && q.mu.hold.id == "" {
		return len(q.mu.urgent) < t.BatchOperations/2 && p.size <= t.BatchBytes/t.BatchOperations
	}
	if p.command.Kind == store.CommandForget && q.mu.hold.id != "" {
		return false // no client waits for a Forget, and its entry would disturb the reader that holds the writes
	}
	return p.tickTime != 0 || p.command.Kind.EndsTransaction()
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
		q.signal() // every write taken was cancelled, so check the rest of the queue
	}
	return batch
}

// beginGap delays the next entry by window.gap. No delay is needed if the window allows only one
// entry, because the next entry then waits for this one anyway. The caller holds mu.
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
			p.finish(kv.Applied{},
				newError(wire.CodeDraining, "node "+q.cfg.Node+" is shutting down: ask another node"))
		}
	}
}

// MaxHold is how long writes are held at most.
const MaxHold = time.Second

// A token bucket limits all holds together to 1/holdDivisor of the time. A hold may begin while the
// earlier holds exceed that fraction by no more than the burst for its kind. Backups have the
// larger burst, which covers all attempts of one backup, so that listings cannot prevent a backup.
const (
	holdDivisor  = 10
	listingBurst = 200 * time.Millisecond
	backupBurst  = 2 * time.Second
)

// hold keeps writes in the queue for a short time, so that the shard does not change while a backup
// or listing reads it.
type hold struct {
	id    string // identifies the backup or listing that holds the writes; "" if there is no hold
	since time.Time
	next  time.Time // the earliest time at which the next hold may begin
	timer *time.Timer
	idle  await.Broadcast // fires when no entry is in flight any more

	repaid time.Time // when the holds so far will be back at their fraction of the time
}

// hold begins a hold and reports whether it succeeded. It fails if another hold is active or has
// just ended, or if the time allowed for such holds is used up.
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

// pauseForTransfer keeps all new writes waiting, including urgent ones, until resume is called. It
// then waits for the entries in flight, because their outcome would be unknown if the leader
// stepped down first. It waits for at most half an election timeout, because the purpose of the
// transfer may be to replace a slow leader.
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

package controller

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// proposer packs waiting writes into few log entries: of all measures this raised throughput most.
// It keeps order: writes that one goroutine starts one after the other are applied in that order.
type proposer struct {
	c *Controller

	mu struct {
		sync.Mutex
		queue []*Proposal
		// What ends transactions: it comes first, and is not held back, as others wait for it.
		urgent   []*Proposal
		bytes    int // of both
		inFlight int // entries proposed and not yet ended
		closed   bool
		hold     hold
		pauses   int // see pauseForTransfer
		turn     turnState
	}
	wake chan struct{} // has a token when an entry may be due: run then calls take
	pool sync.Pool     // of *Proposal

	commands []store.Command // run's own, used again for each batch
	pace     expiryPace      // run's own
}

func newProposer(c *Controller) *proposer {
	return &proposer{c: c, wake: make(chan struct{}, 1)}
}

// pipelineDepth is how many entries may be in flight before the next one waits until it is full.
// Two are enough to keep all disks busy: the leader writes one while the followers write another.
// With more entries in flight each would have fewer writes.
const pipelineDepth = 2

// mayPropose reports whether the next entry is due. The caller holds mu.
func (b *proposer) mayPropose() bool {
	if b.mu.inFlight >= b.c.cfg.Tuning.BatchesInFlight || b.mu.pauses > 0 {
		return false
	}
	if len(b.mu.urgent) > 0 {
		return true
	}
	if len(b.mu.queue) == 0 || b.mu.hold.id != "" {
		return false
	}
	return b.isFull() || b.mu.inFlight < pipelineDepth && !b.mu.turn.waits
}

// isFull reports whether an entry would not hold more writes than wait now. The caller holds mu.
func (b *proposer) isFull() bool {
	t := &b.c.cfg.Tuning
	return len(b.mu.queue) >= t.BatchOperations || b.mu.bytes >= t.BatchBytes
}

// signal wakes run if an entry is due. The caller holds mu.
func (b *proposer) signal() {
	if b.mayPropose() {
		select {
		case b.wake <- struct{}{}:
		default:
		}
	}
}

// entryDone is called when an entry is no longer in flight.
func (b *proposer) entryDone() {
	defer b.c.cfg.Turns.pass(b) // after mu: it wakes another one
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.inFlight--
	if b.mu.inFlight == 0 {
		b.mu.hold.idle.fire()
	}
	b.signal()
}

func (b *proposer) enqueue(p *Proposal) {
	t := &b.c.cfg.Tuning
	b.mu.Lock()
	switch {
	case b.mu.closed:
		b.mu.Unlock()
		p.finish(Applied{}, newError(wire.CodeDraining, "node "+b.c.cfg.Node+" is shutting down: ask another node"))
		return
	case len(b.mu.queue) >= t.QueueOperations, b.mu.bytes+p.size > t.QueueBytes && len(b.mu.queue) > 0:
		b.mu.Unlock()
		b.c.metrics.refused.Inc()
		p.finish(Applied{}, newError(wire.CodeOverloaded, "too many writes are waiting: slow down and try again"))
		return
	}
	if b.isUrgent(p) {
		b.mu.urgent = append(b.mu.urgent, p)
	} else {
		b.mu.queue = append(b.mu.queue, p)
	}
	b.mu.bytes += p.size
	b.signal()
	b.mu.Unlock()
}

// isUrgent reports whether a write comes before all others. A commit has the values of a client, so
// many or large ones could take all entries. The caller holds mu.
func (b *proposer) isUrgent(p *Proposal) bool {
	t := &b.c.cfg.Tuning
	if p.command.Kind == store.CommandCommit && b.mu.hold.id == "" {
		return len(b.mu.urgent) < t.BatchOperations/2 && p.size <= t.BatchBytes/t.BatchOperations
	}
	if p.command.Kind == store.CommandForget && b.mu.hold.id != "" {
		return false // nobody waits for it, and it would disturb the backup
	}
	return p.command.Kind.EndsTransaction()
}

func (b *proposer) queued() (operations, bytes int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.mu.queue), b.mu.bytes
}

func (b *proposer) inFlight() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.inFlight
}

// take removes the next batch from the queue: as many writes as fit into one entry, without those
// that were cancelled. It returns nil if no entry is due. The batch is in flight until entryDone is
// called.
func (b *proposer) take() []*Proposal {
	batch := b.takeFromQueue()
	if batch != nil && len(batch) == 0 { // all were cancelled, so no entry will end the turn
		b.c.cfg.Turns.pass(b)
	}
	return batch
}

func (b *proposer) takeFromQueue() []*Proposal {
	t := &b.c.cfg.Tuning
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.mayPropose() {
		return nil
	}
	if len(b.mu.urgent) == 0 && !b.isFull() && !b.takeTurn() {
		return nil
	}
	batch := make([]*Proposal, 0, min(len(b.mu.urgent)+len(b.mu.queue), t.BatchOperations))
	size := 0
	take := func(queue []*Proposal) []*Proposal {
		taken := 0
		for _, p := range queue {
			if len(batch) == t.BatchOperations || (len(batch) > 0 && size+p.size > t.BatchBytes) {
				break
			}
			taken++
			b.mu.bytes -= p.size
			if p.state.CompareAndSwap(proposalQueued, proposalProposed) {
				batch = append(batch, p)
				size += p.size
			}
		}
		rest := copy(queue, queue[taken:])
		clear(queue[rest:])
		return queue[:rest]
	}
	b.mu.urgent = take(b.mu.urgent)
	if b.mu.hold.id == "" {
		b.mu.queue = take(b.mu.queue)
	}
	if len(batch) > 0 {
		b.mu.inFlight++
	} else {
		b.signal() // all of them were cancelled: look at the rest
	}
	return batch
}

// run proposes until stop is closed, then refuses what still waits. Owner: Controller; joined by
// Close.
func (b *proposer) run(stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			b.close()
			return
		case <-b.wake:
		}
		for batch := b.take(); len(batch) > 0; batch = b.take() {
			b.propose(batch)
		}
	}
}

func (b *proposer) propose(batch []*Proposal) {
	r := b.c.raft()
	if r == nil {
		b.entryDone()
		b.fail(batch, newError(wire.CodeNotReady, b.c.notStartedDetail()))
		return
	}
	size := 64
	b.commands = b.commands[:0]
	for _, p := range batch {
		b.commands = append(b.commands, p.command)
		size += p.size
	}
	entry := b.c.appendEntry(make([]byte, 0, size), store.Entry{Commands: b.commands, ExpiryLimit: b.expiryLimit()})
	clear(b.commands) // don't keep the callers' values alive
	b.c.metrics.batchOperations.Observe(float64(len(batch)))
	b.c.metrics.batchBytes.Observe(float64(len(entry)))
	future := r.ApplyLog(raftstore.WithCommitIndex(entry, b.c.View().Index()), b.c.cfg.Tuning.ProposalTimeout)
	go b.await(future, batch)
}

// await waits until the entry of a batch is applied and answers its writes. It has a deadline,
// since raft leaves some futures unanswered (guard G10).
func (b *proposer) await(future raft.ApplyFuture, batch []*Proposal) {
	err := b.c.awaitUnlessStalled(future)
	b.c.noteApply(err)
	b.entryDone()
	if err != nil {
		b.fail(batch, b.c.proposalError(err))
		return
	}
	response, ok := future.Response().(applyResponse)
	if !ok || response.err != nil || len(response.results) != len(batch) {
		b.fail(batch, newError(wire.CodeUnknownOutcome, "the state machine stopped at this entry: see the node's log"))
		return
	}
	for i, p := range batch {
		if r := &response.results[i]; r.Code == store.IdempotencyFull {
			b.c.noRoom.of(r.Slot, p.command.Share()).Store(int64(time.Since(b.c.started)))
		}
		p.finish(Applied{Result: response.results[i], Index: response.index, Term: response.term, Node: b.c.cfg.Node}, nil)
	}
}

func (b *proposer) fail(batch []*Proposal, err *Error) {
	for _, p := range batch {
		p.finish(Applied{}, err)
	}
}

// close answers all writes that were not proposed as not applied.
func (b *proposer) close() {
	b.mu.Lock()
	queue := append(b.mu.urgent, b.mu.queue...)
	b.mu.urgent, b.mu.queue, b.mu.bytes, b.mu.closed = nil, nil, 0, true
	b.mu.Unlock()
	for _, p := range queue {
		if p.state.CompareAndSwap(proposalQueued, proposalCancelled) {
			p.finish(Applied{}, newError(wire.CodeDraining, "node "+b.c.cfg.Node+" is shutting down: ask another node"))
		}
	}
}

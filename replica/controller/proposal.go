package controller

import (
	"context"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Applied is the result of a write that was applied.
type Applied struct {
	Result store.Result
	Index  uint64
	Term   uint64
	Node   string
}

// Proposal is one write under way. Only the proposer takes it out of the state queued, with one
// exception: its waiter may cancel it there. A cancelled write is never proposed, which proves that
// it is not applied.
type Proposal struct {
	c        *Controller
	command  store.Command
	size     int    // of the encoded command, in bytes
	reserved uint64 // bytes, see reserve; only the proposer changes it after the write was proposed
	state    atomic.Int32
	done     chan struct{} // gets one token once applied or err is set
	applied  Applied
	err      *Error
}

const (
	proposalQueued int32 = iota
	proposalCancelled
	proposalProposed
)

// Start queues a write and returns at once. Wait, to be called once, returns the result, also if
// the write was refused.
func (c *Controller) Start(command store.Command) *Proposal {
	p, _ := c.proposer.pool.Get().(*Proposal)
	if p == nil {
		p = &Proposal{c: c, done: make(chan struct{}, 1)}
	}
	c.operations.Add(1)
	p.command, p.size = command, command.EncodedSize()
	if err := c.admitWrite(p); err != nil {
		p.finish(Applied{}, err)
		return p
	}
	c.proposer.enqueue(p)
	return p
}

// Wait returns the result of the write. If ctx ends first, the write is not applied if it had not
// been proposed, and its outcome is unknown otherwise.
func (p *Proposal) Wait(ctx context.Context) (Applied, error) {
	if ctx.Done() == nil { // a plain receive is faster than a select
		<-p.done
		return p.ended()
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		if p.state.CompareAndSwap(proposalQueued, proposalCancelled) {
			p.c.release(p)
			return Applied{}, newError(wire.CodeOverloaded, "the request's time was up before the write was proposed: try again, or give it more time")
		}
		select { // it may have ended at the same moment
		case <-p.done:
		default:
			return Applied{}, newError(wire.CodeUnknownOutcome, "the request's time was up while the write was under way: read the key, or repeat the write under its Idempotency-Key")
		}
	}
	return p.ended()
}

// HasEnded reports whether Wait would return at once.
func (p *Proposal) HasEnded() bool { return len(p.done) > 0 }

// ended returns the result of a proposal that has one.
func (p *Proposal) ended() (Applied, error) {
	applied, err := p.applied, p.err
	p.recycle()
	if err != nil {
		return Applied{}, err
	}
	return applied, nil
}

// recycle returns a proposal to the pool. One whose waiter gave up is not used again: the proposer
// may still hold it.
func (p *Proposal) recycle() {
	p.command, p.applied, p.err = store.Command{}, Applied{}, nil
	p.state.Store(proposalQueued)
	p.c.proposer.pool.Put(p)
}

func (p *Proposal) finish(a Applied, err *Error) {
	p.c.release(p)
	p.applied, p.err = a, err
	p.done <- struct{}{}
}

// admitWrite refuses a write that would certainly fail later. Otherwise it reserves memory for the
// write, see reserve.
func (c *Controller) admitWrite(p *Proposal) *Error {
	if err := p.command.Check(); err != nil {
		return newError(wire.CodeInvalidRequest, "the command makes no sense: "+err.Error())
	}
	if c.closing.Load() {
		return newError(wire.CodeDraining, "node "+c.cfg.Node+" is shutting down: ask another node")
	}
	r := c.raft()
	if r == nil {
		return newError(wire.CodeNotReady, c.notStartedDetail())
	}
	disk := c.disk.State()
	// If it is alone nobody else takes over, and the client should hear why.
	if r.State() != raft.Leader && !(disk == raftstore.DiskFull && len(c.servers()) == 1) {
		return c.misdirected()
	}
	switch disk {
	case raftstore.DiskFull:
		return newError(wire.CodeDiskFull, "the disk of node "+c.cfg.Node+" is full: free space; it takes writes again by itself")
	case raftstore.DiskStalled:
		return newError(wire.CodeDiskStalled, "the disk of node "+c.cfg.Node+" has not answered for "+c.cfg.Tuning.DiskStallTimeout.String()+": another node takes over")
	}
	return c.reserve(p)
}

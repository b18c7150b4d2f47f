package controller

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// Proposal is one write under way. Only the proposer takes it out of the state queued, with one
// exception: its waiter may cancel it there. A cancelled write is never proposed, which proves that
// it is not applied.
type Proposal struct {
	quota    *quota
	pool     *sync.Pool
	command  store.Command
	size     int    // of the encoded command, in bytes
	reserved uint64 // bytes, see reserve; only the proposer changes it after the write was proposed
	state    atomic.Int32
	done     chan struct{} // gets one token once applied or err is set
	applied  kv.Applied
	err      *Error
}

const (
	proposalQueued int32 = iota
	proposalCancelled
	proposalProposed
)

// Wait returns the result of the write. If ctx ends first, the write is not applied if it had not
// been proposed, and its outcome is unknown otherwise.
func (p *Proposal) Wait(ctx context.Context) (kv.Applied, error) {
	if ctx.Done() == nil { // a plain receive is faster than a select
		<-p.done
		return p.ended()
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		if p.state.CompareAndSwap(proposalQueued, proposalCancelled) {
			p.quota.release(p)
			return kv.Applied{}, newError(wire.CodeOverloaded, "the request's time was up before the write was proposed: try again, or give it more time")
		}
		select { // it may have ended at the same moment
		case <-p.done:
		default:
			return kv.Applied{}, newError(wire.CodeUnknownOutcome, "the request's time was up while the write was under way: read the key, or repeat the write under its Idempotency-Key")
		}
	}
	return p.ended()
}

// HasEnded reports whether Wait would return at once.
func (p *Proposal) HasEnded() bool { return len(p.done) > 0 }

// ended returns the result of a proposal that has one.
func (p *Proposal) ended() (kv.Applied, error) {
	applied, err := p.applied, p.err
	p.recycle()
	if err != nil {
		return kv.Applied{}, err
	}
	return applied, nil
}

// recycle returns a proposal to the pool. One whose waiter gave up is not used again: the proposer
// may still hold it.
func (p *Proposal) recycle() {
	p.command, p.applied, p.err = store.Command{}, kv.Applied{}, nil
	p.state.Store(proposalQueued)
	p.pool.Put(p)
}

func (p *Proposal) finish(a kv.Applied, err *Error) {
	p.quota.release(p)
	p.applied, p.err = a, err
	p.done <- struct{}{}
}

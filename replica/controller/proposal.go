package controller

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// Proposal is a write in progress. It starts in the state proposalQueued. Either the proposer takes
// it out of that state, or Wait cancels it, whichever comes first. A cancelled write is never
// proposed, which proves that it was not applied.
type Proposal struct {
	quota    *quota
	pool     *sync.Pool
	command  store.Command
	size     int    // of the encoded command, in bytes
	reserved uint64 // bytes reserved by quota.reserve; once the write is proposed, only the proposer changes this field
	// tickTime is the time that the entry of this tick shall carry, in ms since 1970, or 0 for any
	// other write. The proposer sets it to 0 if the entry gets another time. See proposer.tickAt.
	tickTime uint64
	state    atomic.Int32
	done     chan struct{} // receives one value after applied or err has been set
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
			return kv.Applied{}, newError(wire.CodeOverloaded,
				"the request timed out before the write was proposed: try again, or give it more time")
		}
		select { // the write may have finished just as ctx ended
		case <-p.done:
		default:
			return kv.Applied{}, newError(wire.CodeUnknownOutcome, "the request timed out while the write was in "+
				"progress: read the key, or repeat the write under its Idempotency-Key")
		}
	}
	return p.ended()
}

// HasEnded reports whether Wait would return at once.
func (p *Proposal) HasEnded() bool { return len(p.done) > 0 }

// ended returns the result of a finished proposal, and recycles the proposal.
func (p *Proposal) ended() (kv.Applied, error) {
	applied, err := p.applied, p.err
	p.recycle()
	if err != nil {
		return kv.Applied{}, err
	}
	return applied, nil
}

// recycle returns a proposal to the pool. It must not be called if Wait gave up, because the
// proposer may still refer to the proposal.
func (p *Proposal) recycle() {
	p.command, p.tickTime, p.applied, p.err = store.Command{}, 0, kv.Applied{}, nil
	p.state.Store(proposalQueued)
	p.pool.Put(p)
}

func (p *Proposal) finish(a kv.Applied, err *Error) {
	p.quota.release(p)
	p.applied, p.err = a, err
	p.done <- struct{}{}
}

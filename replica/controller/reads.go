package controller

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/internal/highwater"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// ReadOptions says how fresh a read must be.
type ReadOptions struct {
	Consistency wire.Consistency // "" is linearizable
	MaxStale    time.Duration    // bounded only
	// Timeout limits the whole read: waiting for a majority, and until this replica has applied
	// what is committed. 0: only the context limits it.
	Timeout time.Duration
	// AfterTick makes the leader write an entry first. Then a linearizable read shows no unlocked
	// row whose deadline had passed, by the clock of the leader, when the read began.
	AfterTick bool
}

// reads finds a view that is fresh enough for a read.
type reads struct {
	*env
	fsm       *fsm
	role      *role
	readIndex *readIndex
	expiry    *expiry
	// nanoseconds since the start: when the newest round began whose index is applied here, or 0
	freshAt highwater.Mark
	renewal renewal
}

func (rd *reads) read(ctx context.Context, o ReadOptions) (*store.View, wire.Receipt, error) {
	rd.metrics.operations.Add(1)
	if failed := rd.life.failed(); failed != nil {
		return nil, wire.Receipt{}, rd.failedError(failed)
	}
	consistency := o.Consistency
	if consistency != wire.Stale && consistency != wire.Bounded {
		consistency = wire.Linearizable
	}
	if consistency != wire.Linearizable && !rd.life.caughtUp.Load() {
		return nil, wire.Receipt{}, newError(wire.CodeNotReady, "node "+rd.cfg.Node+" has not caught up since its start: ask another node")
	}
	var end time.Time
	if o.Timeout > 0 {
		end = time.Now().Add(o.Timeout)
	}
	if o.AfterTick {
		if err := rd.expiry.awaitTick(ctx, end); err != nil {
			return nil, wire.Receipt{}, err
		}
	}
	if consistency == wire.Bounded {
		rd.renewal.request(o.MaxStale)
	}
	if consistency == wire.Stale || (consistency == wire.Bounded && rd.freshWithin(o.MaxStale)) {
		return rd.receipt(rd.fsm.view(), 0, consistency)
	}
	v, term, err := rd.confirmedView(ctx, end)
	if err != nil {
		return nil, wire.Receipt{}, err
	}
	return rd.receipt(v, term, consistency)
}

// confirmedView joins a round. It returns a view that has applied its index, and its term.
func (rd *reads) confirmedView(ctx context.Context, end time.Time) (*store.View, uint64, *Error) {
	point, err := rd.readIndex.await(ctx, end)
	if err != nil {
		return nil, 0, err
	}
	v, err := rd.waitIndex(ctx, end, point.index)
	if err != nil {
		return nil, 0, err
	}
	rd.noteFresh(point.started)
	return v, point.term, nil
}

// receipt completes a read.
func (rd *reads) receipt(v *store.View, term uint64, consistency wire.Consistency) (*store.View, wire.Receipt, error) {
	if failed := rd.life.failed(); failed != nil { // while the read waited
		return nil, wire.Receipt{}, rd.failedError(failed)
	}
	r := rd.guard.Raft()
	if term == 0 {
		term = v.Term()
	}
	return v, wire.Receipt{
		Node: rd.cfg.Node, Shard: rd.cfg.Shard, Epoch: uint64(v.Epoch()), Term: term, Index: v.Index(),
		Consistency: consistency, AtLeader: r != nil && r.State() == raft.Leader,
	}, nil
}

// until is ctx with a deadline; the zero time: ctx.
func until(ctx context.Context, end time.Time) (context.Context, context.CancelFunc) {
	if end.IsZero() {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, end)
}

// waitIndex returns a view that has applied index. It waits until end at most; the zero time: until
// ctx ends. Index and data are of the same view (guard G4, early applied index).
func (rd *reads) waitIndex(ctx context.Context, end time.Time, index uint64) (*store.View, *Error) {
	if v := rd.fsm.view(); v.Index() >= index {
		return v, nil
	}
	if state := rd.disk.State(); state != raftstore.DiskOK && rd.stores.Log.Stored() < index {
		// The client could give up before the router asks another replica.
		return nil, newError(wire.CodeReadTimeout, "node "+rd.cfg.Node+" lacks entries, and its disk is "+state.String()+": try again")
	}
	ctx, cancel := until(ctx, end)
	defer cancel()
	v, err := rd.fsm.waitView(ctx, func(v *store.View) bool { return v.Index() >= index })
	if err != nil {
		return nil, newError(wire.CodeReadTimeout, "node "+rd.cfg.Node+" has not applied what was committed when the read began: try again")
	}
	return v, nil
}

// freshWithin reports whether this replica has applied the result of a round that began within the
// bound: its data is at most that old. It uses only this process's monotonic clock, so clock
// differences between nodes do not matter.
func (rd *reads) freshWithin(bound time.Duration) bool {
	at := rd.freshAt.Load()
	return at != 0 && time.Since(rd.started)-time.Duration(at) <= bound
}

func (rd *reads) noteFresh(started time.Time) {
	rd.freshAt.Raise(uint64(max(started.Sub(rd.started), 0)))
}

func (rd *reads) failedError(err error) *Error {
	return newError(wire.CodeNotReady, "node "+rd.cfg.Node+" has failed: "+err.Error())
}

// catchUp makes the node ready once it has applied everything that was committed at some moment
// after its start.
func (rd *reads) catchUp() {
	for {
		leaderChanged := rd.guard.LeaderChanged()
		ctx, cancel := context.WithTimeout(rd.ctx, 2*rd.cfg.Tuning.ElectionTimeout)
		_, receipt, err := rd.read(ctx, ReadOptions{Consistency: wire.Linearizable})
		cancel()
		if err == nil {
			rd.life.caughtUp.Store(true)
			rd.log.Info("caught up", "index", receipt.Index, "took", time.Since(rd.started))
			rd.stores.ReleasePages() // the start has read the whole log
			return
		}
		again := rd.cfg.pollInterval()
		if rd.role.leader() != "" { // nothing announces that it has applied an entry of its term
			again /= 10
		}
		select {
		case <-rd.ctx.Done():
			return
		case <-leaderChanged:
		case <-time.After(again):
		}
	}
}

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
	Consistency wire.Consistency // "" means linearizable
	MaxStale    time.Duration    // used only by bounded reads
	// Timeout limits the whole read, including the wait for a majority and the wait until this
	// replica has applied the committed entries. If it is 0, only the context limits the read.
	Timeout time.Duration
	// AfterTick makes the leader write an entry with its current time first. A linearizable read
	// then does not show rows whose deadline had passed on the leader's clock when the read began,
	// unless a transaction has locked them.
	AfterTick bool
}

// reads finds a view that is fresh enough for a read.
type reads struct {
	*env
	fsm       *fsm
	role      *role
	readIndex *readIndex
	expiry    *expiry
	// freshAt is the start time of the newest ReadIndex round whose index this replica has applied,
	// in nanoseconds since env.started. It is 0 if there is no such round.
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
		return nil, wire.Receipt{}, newError(wire.CodeNotReady,
			"node "+rd.cfg.Node+" has not caught up since its start: ask another node")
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

// confirmedView joins a ReadIndex round and waits until the round's index is applied. It returns
// the resulting view and the leader's term.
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
	if failed := rd.life.failed(); failed != nil { // the replica may have failed while the read was waiting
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

// until returns ctx with the deadline end, or ctx itself if end is zero.
func until(ctx context.Context, end time.Time) (context.Context, context.CancelFunc) {
	if end.IsZero() {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, end)
}

// waitIndex returns a view in which index is applied. It gives up at end, or, if end is zero, when
// ctx ends. It checks the index of the view itself rather than raft's applied index, which can be
// ahead of the data (guard G4, early applied index).
func (rd *reads) waitIndex(ctx context.Context, end time.Time, index uint64) (*store.View, *Error) {
	if v := rd.fsm.view(); v.Index() >= index {
		return v, nil
	}
	if state := rd.disk.State(); state != raftstore.DiskOK && rd.stores.Log.Stored() < index {
		// With a failed disk the missing entries will not arrive soon. Fail immediately, so that
		// the router can ask another replica before the client gives up.
		return nil, newError(wire.CodeReadTimeout,
			"node "+rd.cfg.Node+" lacks entries, and its disk is "+state.String()+": try again")
	}
	ctx, cancel := until(ctx, end)
	defer cancel()
	v, err := rd.fsm.waitView(ctx, func(v *store.View) bool { return v.Index() >= index })
	if err != nil {
		return nil, newError(wire.CodeReadTimeout,
			"node "+rd.cfg.Node+" has not applied what was committed when the read began: try again")
	}
	return v, nil
}

// freshWithin reports whether this replica's data is at most bound old, that is, whether it has
// applied the index of a ReadIndex round that began within that time. It uses only this process's
// monotonic clock, so clock differences between nodes do not matter.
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
			rd.stores.ReleasePages() // startup has read the whole log into mapped memory
			return
		}
		again := rd.cfg.pollInterval()
		if rd.role.leader() != "" { // poll faster, because no event signals that the leader has become ready for reads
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

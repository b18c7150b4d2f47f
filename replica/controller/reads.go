package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// ReadOptions says how fresh a read must be.
type ReadOptions struct {
	Consistency wire.Consistency // "" is linearizable
	MaxStale    time.Duration    // bounded only
	// the index in Kvorum-Session: the read waits until this replica has applied it. Above what is
	// committed: session-unknown
	MinIndex uint64
	// Patience limits the whole read: waiting for a majority, and until this replica has applied
	// what is committed. 0: only the context limits it.
	Patience time.Duration
	// AfterTick makes the leader write an entry first. Then a linearizable read shows no unlocked
	// row whose deadline had passed, by the clock of the leader, when the read began.
	AfterTick bool
}

// ReadReceipt says from where a read was answered.
type ReadReceipt struct {
	Node        string
	Index, Term uint64
	Consistency string // the header's value: "linearizable; leader", ...
}

// Read returns a view that is fresh enough, for any number of keys. A linearizable read waits for
// the answers of a majority, and until this replica has applied what was committed when the read
// began. It takes no lock and waits for no writer. Errors are of type *Error.
func (c *Controller) Read(ctx context.Context, o ReadOptions) (*store.View, ReadReceipt, error) {
	c.operations.Add(1)
	if failed := c.failed(); failed != nil {
		return nil, ReadReceipt{}, c.failedError(failed)
	}
	consistency := o.Consistency
	if consistency != wire.Stale && consistency != wire.Bounded {
		consistency = wire.Linearizable
	}
	if consistency != wire.Linearizable && !c.caughtUp.Load() {
		return nil, ReadReceipt{}, newError(wire.CodeNotReady, "node "+c.cfg.Node+" has not caught up since its start: ask another node")
	}
	var end time.Time
	if o.Patience > 0 {
		end = time.Now().Add(o.Patience)
	}
	if o.AfterTick {
		if err := c.awaitTick(ctx, end); err != nil {
			return nil, ReadReceipt{}, err
		}
	}
	if consistency == wire.Stale || (consistency == wire.Bounded && c.freshWithin(o.MaxStale)) {
		v, err := c.waitSession(ctx, end, o.MinIndex)
		if err != nil {
			return nil, ReadReceipt{}, err
		}
		return c.receipt(v, 0, consistency)
	}
	point, err := c.readPoint(ctx, end)
	if err != nil {
		return nil, ReadReceipt{}, err
	}
	if o.MinIndex > point.index {
		return nil, ReadReceipt{}, c.sessionUnknown(o.MinIndex, point.index)
	}
	v, err := c.waitIndex(ctx, end, point.index)
	if err != nil {
		return nil, ReadReceipt{}, err
	}
	c.noteFresh(point.started)
	return c.receipt(v, point.term, consistency)
}

// receipt completes a read.
func (c *Controller) receipt(v *store.View, term uint64, consistency wire.Consistency) (*store.View, ReadReceipt, error) {
	if failed := c.failed(); failed != nil { // while the read waited
		return nil, ReadReceipt{}, c.failedError(failed)
	}
	r := c.raft()
	if term == 0 {
		term = v.Term()
	}
	served := consistencyServed(consistency, r != nil && r.State() == raft.Leader)
	return v, ReadReceipt{Node: c.cfg.Node, Index: v.Index(), Term: term, Consistency: served}, nil
}

// consistencyServed is the value of the header Kvorum-Consistency. The most frequent values are
// constants.
func consistencyServed(consistency wire.Consistency, leader bool) string {
	switch {
	case leader && consistency == wire.Linearizable:
		return string(wire.Linearizable) + "; leader"
	case leader:
		return string(consistency) + "; leader"
	case consistency == wire.Linearizable:
		return string(wire.Linearizable) + "; follower"
	}
	return string(consistency) + "; follower"
}

// readPoint joins a ReadIndex round, on the leader its own, on a follower one that asks the leader.
// It waits until end at most; the zero time: until ctx ends.
func (c *Controller) readPoint(ctx context.Context, end time.Time) (readPoint, *Error) {
	rounds := c.followerReads
	if r := c.raft(); r != nil && r.State() == raft.Leader {
		rounds = c.leaderReads
		// The usual read needs no timer: the present round and the next take at most two confirm
		// timeouts. A read whose client is gone stays that long.
		if _, limited := ctx.Deadline(); !limited && !end.IsZero() && time.Until(end) >= 2*c.cfg.Tuning.ConfirmTimeout {
			return rounds.waitUntimed()
		}
	}
	ctx, cancel := until(ctx, end)
	defer cancel()
	return rounds.wait(ctx)
}

// until is ctx with a deadline; the zero time: ctx.
func until(ctx context.Context, end time.Time) (context.Context, context.CancelFunc) {
	if end.IsZero() {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, end)
}

// sessionUnknown refuses a session index above the read point. The round began after the request
// came, so no earlier reply can have told a higher index.
func (c *Controller) sessionUnknown(mark, committed uint64) *Error {
	return newError(wire.CodeSessionUnknown, fmt.Sprintf(
		"Kvorum-Session says that index %d of shard %s was seen, but it goes only to %d: the token is of other data (was it wiped or restored?), or was changed; leave it out and start a new one", mark, c.shardText, committed))
}

// waitSession waits until the index of a session is applied. The client may have made that index
// up. So if it is above the present view, a ReadIndex round finds out whether it exists. Waiting
// for the view goes on at the same time: without a leader there is no round, but the index may
// still arrive. It ends if the last leader says that it sends no entries here.
func (c *Controller) waitSession(ctx context.Context, end time.Time, mark uint64) (*store.View, *Error) {
	if v := c.View(); v.Index() >= mark {
		return v, nil
	}
	ctx, stop := until(ctx, end)
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { // ends with the round or ctx
		switch point, err := c.readPoint(ctx, time.Time{}); {
		case err == nil && mark > point.index:
			cancel(c.sessionUnknown(mark, point.index))
		case err != nil && err.Code == wire.CodeNotReady:
			cancel(err)
		}
	}()
	v, err := c.waitIndex(ctx, time.Time{}, mark)
	if refusal := (*Error)(nil); err != nil && errors.As(context.Cause(ctx), &refusal) {
		return nil, refusal
	}
	return v, err
}

// waitIndex returns a view that has applied index. It waits until end at most; the zero time: until
// ctx ends. Index and data are of the same view (guard G4).
func (c *Controller) waitIndex(ctx context.Context, end time.Time, index uint64) (*store.View, *Error) {
	if v := c.View(); v.Index() >= index {
		return v, nil
	}
	if state := c.disk.State(); state != raftstore.DiskOK && c.stores.Log.Stored() < index {
		// The client could give up before the router asks another replica.
		return nil, newError(wire.CodeReadTimeout, "node "+c.cfg.Node+" lacks entries, and its disk is "+state.String()+": try again")
	}
	ctx, cancel := until(ctx, end)
	defer cancel()
	v, err := c.WaitView(ctx, func(v *store.View) bool { return v.Index() >= index })
	if err != nil {
		return nil, newError(wire.CodeReadTimeout, "node "+c.cfg.Node+" has not applied what was committed when the read began: try again")
	}
	return v, nil
}

// View returns the newest state that this replica has applied.
func (c *Controller) View() *store.View { return c.fsm.machine.View() }

// Changed returns a channel that is closed when the next view is published. Call it before View,
// then wait.
func (c *Controller) Changed() <-chan struct{} { return c.fsm.changed.wait() }

// WaitView returns the first view for which f returns true, beginning with the present one. It
// fails when ctx or the controller ends.
func (c *Controller) WaitView(ctx context.Context, f func(*store.View) bool) (*store.View, error) {
	if v := c.View(); f(v) {
		return v, nil
	}
	for {
		changed := c.fsm.changed.wait()
		if v := c.View(); f(v) {
			return v, nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-c.closed:
			return nil, errClosing
		}
	}
}

// WaitLeader waits until an entry of a later term than after has been applied here, and, where this
// node takes itself for the leader, until it may answer as one. It returns who leads as far as this
// node knows, and the term of the last applied entry.
func (c *Controller) WaitLeader(ctx context.Context, after uint64) (leader string, term uint64, err error) {
	view, err := c.WaitView(ctx, func(v *store.View) bool {
		if v.Term() <= after {
			return false
		}
		leader = c.Leader()
		return leader != "" && (leader != c.cfg.Node || c.Leading())
	})
	if err != nil {
		return "", 0, err
	}
	return leader, view.Term(), nil
}

// freshWithin reports whether this replica has applied the result of a round that began within the
// bound: its data is at most that old. It uses only this process's monotonic clock, so clock
// differences between nodes do not matter.
func (c *Controller) freshWithin(bound time.Duration) bool {
	at := c.freshAt.Load()
	return at != 0 && time.Since(c.started)-time.Duration(at) <= bound
}

func (c *Controller) noteFresh(started time.Time) {
	at := int64(started.Sub(c.started))
	for {
		old := c.freshAt.Load()
		if old >= at || c.freshAt.CompareAndSwap(old, at) {
			return
		}
	}
}

func (c *Controller) failedError(err error) *Error {
	return newError(wire.CodeNotReady, "node "+c.cfg.Node+" has failed: "+err.Error())
}

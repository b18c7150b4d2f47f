package replica

import (
	"context"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// unlocked waits until the locks that view shows on the keys of interest have been released, and
// returns a view from after that. The wait is necessary because the client of such a transaction
// may already have been told that it committed, while the row here still has its old value. Locks
// that are taken later can be ignored, because their transactions had not committed when the read
// began.
func (r *Replica) unlocked(
	ctx context.Context, view *store.View, isOfInterest func(key []byte) bool,
) (*store.View, error) {
	if !view.HasLocks() {
		return view, nil
	}
	var held []store.Lock
	for _, l := range view.Locks() {
		if isOfInterest(l.Key) {
			held = append(held, l)
		}
	}
	if len(held) == 0 {
		return view, nil
	}
	later, err := r.controller.WaitView(ctx, func(v *store.View) bool {
		for _, l := range held {
			if id, locked := v.LockedBy(l.Key); locked && id == l.ID {
				return false
			}
		}
		return true
	})
	if err != nil {
		return nil, wire.Errorf(wire.CodeReadTimeout, "a transaction held a key for too long: try again")
	}
	return later, nil
}

// readUnlocked reads a view that includes the effects of all acknowledged transactions on the keys
// of interest, by waiting for the locks on those keys. A stale read does not wait. A bounded read
// waits although its bound may allow the old value, because a lock does not say when the client of
// its transaction got the reply.
func (r *Replica) readUnlocked(
	ctx context.Context, o controller.ReadOptions, isOfInterest func(key []byte) bool,
) (*store.View, wire.Receipt, error) {
	view, read, err := r.controller.Read(ctx, o)
	if err != nil || o.Consistency == wire.Stale || !view.HasLocks() {
		return view, read, err
	}
	if o.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Timeout)
		defer cancel()
	}
	if view, err = r.unlocked(ctx, view, isOfInterest); err != nil {
		return nil, read, err
	}
	read.Index, read.Epoch = view.Index(), uint64(view.Epoch())
	return view, read, nil
}

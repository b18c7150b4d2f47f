package replica

import (
	"context"

	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// readUnexpired is readUnlocked for rows that a client gets: keys, or without them all of interest.
// If a linearizable read finds one past its deadline, it reads again after the leader has written
// its time to the log. This replica must not leave out the row by itself: another one, with a
// slower clock, could show it again.
func (r *Replica) readUnexpired(ctx context.Context, o controller.ReadOptions, isOfInterest func(key []byte) bool, keys ...[]byte) (*store.View, controller.ReadReceipt, error) {
	view, read, err := r.readUnlocked(ctx, o, isOfInterest)
	if err != nil || o.Consistency == wire.Stale || o.Consistency == wire.Bounded {
		return view, read, err
	}
	now := controller.WallClock()
	isDue := view.ShowsDueRow(now, keys...) || len(keys) == 0 && view.ShowsDueRowWhere(now, isOfInterest)
	if !isDue {
		return view, read, nil
	}
	o.AfterTick = true
	return r.readUnlocked(ctx, o, isOfInterest)
}

package controller

import (
	"context"
	"math"
	"time"

	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// WallClock returns the time of this node as deadlines have it: in ms since 1970.
func WallClock() uint64 { return uint64(max(time.Now().UnixMilli(), 0)) }

// wallClockInterval is how often a leader looks at its wall clock while rows have a deadline.
// Timers do not notice that this clock was set, or that the machine was suspended.
const wallClockInterval = time.Second

// untilDeadline is untilExpiry for rows with a deadline.
func (c *Controller) untilDeadline() time.Duration {
	c.awaitedDeadline.Store(math.MaxUint64) // before View, as in untilExpiry
	if !c.Leading() {
		c.awaitedDeadline.Store(0)
		return noExpiryWait
	}
	v, now := c.View(), WallClock()
	next := v.NextDeadlineBound()
	c.awaitedDeadline.Store(next)
	switch {
	case v.HasHiddenRows(): // entries of clients may come soon enough
		return expirePause - c.sinceApplied()
	case next <= now: // the row may be gone: then the entry only corrects the bound
		return 0
	case next == math.MaxUint64:
		return noExpiryWait
	}
	return time.Duration(min(next-now, uint64(wallClockInterval.Milliseconds()))) * time.Millisecond
}

// awaitTick returns when an entry is committed that the leader has made after the call. Readers
// share these entries. It waits until end at most; the zero time: until ctx ends.
func (c *Controller) awaitTick(ctx context.Context, end time.Time) *Error {
	ctx, cancel := until(ctx, end)
	defer cancel()
	_, err := c.tickRounds.wait(ctx)
	return err
}

// tickRound writes an entry, or asks the leader to. It gives no read point.
func (c *Controller) tickRound(ctx context.Context) (readPoint, *Error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	leader, isWritten := "", false
	if r := c.raft(); r != nil {
		leader = string(followedLeader(r))
	}
	if leader == c.cfg.ID {
		_, err := c.Start(store.Command{Kind: store.CommandTick}).Wait(ctx)
		isWritten = err == nil
	} else if leader != "" {
		reply, ok := c.controlPeer(leader).call(ctx, controlFrame{kind: controlReadIndex, index: readAfterTick})
		isWritten = ok && reply.answer == controlYes
	}
	if !isWritten {
		return readPoint{}, newError(wire.CodeNoLeader, "a key has reached its deadline, and no leader of shard "+c.shardText+" could write that to the log: try again")
	}
	return readPoint{}, nil
}

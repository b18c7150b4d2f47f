package controller

import (
	"context"
	"math"
	"time"

	"github.com/kvorum/kvorum/store"
)

// ExpiresIn returns how long a row still lives, whose expiry is as in store.Row. While the shard
// has no leader, the time of the machine may stand still, and the row live longer. Only the leader
// knows this time exactly. Another replica counts from when it applied the last entry, so it may
// return more than is left: little more, or, after its restart in an idle shard, for how long it
// was idle.
func (c *Controller) ExpiresIn(expires uint64) time.Duration {
	view, now := c.View(), uint64(0)
	if c.Leading() {
		now = view.TimeAt(c.stopwatch.read())
	} else {
		now = view.Elapsed() + uint64(c.sinceApplied().Milliseconds())
	}
	if expires <= now { // it is there: so it expires at any moment
		return time.Millisecond
	}
	return time.Duration(expires-now) * time.Millisecond
}

// Age returns how long ago something happened at a time of the machine: see store.View.Elapsed.
func (c *Controller) Age(since uint64) time.Duration {
	return time.Duration(c.View().Elapsed()-since)*time.Millisecond + c.sinceApplied()
}

// sinceApplied is how long ago the last entry was applied.
func (c *Controller) sinceApplied() time.Duration {
	return time.Since(c.started) - time.Duration(c.fsm.appliedAt.Load())
}

// expirePause is the pause between entries that only remove rows. Each removes up to
// store.MaxExpirations, and other writes have their turn in between.
const expirePause = 10 * time.Millisecond

// clockInterval is the longest time without an entry while rows have a time to live. After a
// restart a leader knows only the time in the log, so they live longer by the time since the last
// entry.
const clockInterval = time.Second

// noExpiryWait is how long superviseExpiry waits if nothing expires.
const noExpiryWait = time.Hour

// superviseExpiry makes the leader write an entry when a row is due to expire and no other entry
// comes: entries bring the time with which the machine removes rows.
func (c *Controller) superviseExpiry() {
	for {
		wait := min(c.untilExpiry(), c.untilDeadline())
		if wait <= 0 {
			wait = expirePause
			if _, err := c.Start(store.Command{Kind: store.CommandTick}).Wait(c.ctx); err != nil {
				wait = time.Second // no space, perhaps, or another one leads
			}
		}
		select {
		case <-c.expiry: // perhaps a row that expires earlier
		case <-time.After(wait):
		case <-c.closed:
			return
		}
	}
}

// untilExpiry is the time until an entry is needed for the next row. If no row expires, or this
// node does not lead, it is a long time: then noteExpiry ends the wait.
func (c *Controller) untilExpiry() time.Duration {
	c.awaitedExpiry.Store(math.MaxUint64) // before View: an expiry that is added in between is not missed
	v := c.View()
	if !c.Leading() {
		c.awaitedExpiry.Store(0)
		return noExpiryWait
	}
	now := v.TimeAt(c.stopwatch.read())
	next, untilClockEntry := v.NextExpiryBound(), clockInterval-c.sinceApplied()
	if next <= now || untilClockEntry <= 0 {
		next = v.NextExpiry()
	}
	c.awaitedExpiry.Store(next)
	if next <= v.Elapsed() { // the last entry left rows: those of clients may come soon enough
		return expirePause - c.sinceApplied()
	}
	if next <= now {
		return 0
	}
	if next == math.MaxUint64 {
		return noExpiryWait
	}
	return min(time.Duration(min(next-now, uint64(noExpiryWait/time.Millisecond)))*time.Millisecond, untilClockEntry)
}

// handoverDelay is how much time may be missing in the log at a handover, and how long the leader
// waits for an entry that adds it.
const handoverDelay = 50 * time.Millisecond

// writeElapsedTime precedes a handover. A successor that has just started or caught up does not
// know how old the last entry is.
func (c *Controller) writeElapsedTime(ctx context.Context) {
	if c.sinceApplied() < handoverDelay || c.disk.Slow() || c.View().NextExpiry() == math.MaxUint64 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handoverDelay)
	defer cancel()
	_, _ = c.Start(store.Command{Kind: store.CommandTick}).Wait(ctx) // after an error rows only live longer
}

// noteExpiry makes superviseExpiry look again.
func (c *Controller) noteExpiry() {
	select {
	case c.expiry <- struct{}{}:
	default:
	}
}

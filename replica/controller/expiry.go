package controller

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/replica/raftguard"
	"github.com/kvorum/kvorum/store"
)

// expiry makes the leader write log entries when rows are due to expire, whether by a time to live
// or by a deadline.
type expiry struct {
	*env
	role       *role
	fsm        *fsm
	proposer   *proposer
	peers      *controlPeers
	tickRounds *readRounds
}

// expiryAlarm lets the state machine wake expiry.run when a row becomes due earlier than the time
// that run is waiting for.
type expiryAlarm struct {
	expiry   atomic.Uint64 // the state machine time that run waits for; 0 if this replica is not the leader
	deadline atomic.Uint64 // the wall clock time that run waits for; 0 if this replica is not the leader
	due      await.Signal
}

// expirePause is the pause between two entries whose only purpose is to remove expired rows. Each
// entry removes up to store.MaxExpirations rows, and the pause leaves room for other writes.
const expirePause = 10 * time.Millisecond

// clockInterval is the longest time between two entries while any row has a time to live. After a
// restart, a leader knows only the time that is recorded in the log, so rows live longer by the
// time that had passed since the last entry.
const clockInterval = time.Second

// noExpiryWait is how long run waits if nothing expires.
const noExpiryWait = time.Hour

// run makes the leader write an entry when a row is due to expire and no other entry is being
// written. This is necessary because the state machine learns the time, and removes rows, only when
// it applies entries.
func (e *expiry) run() {
	for {
		wait := min(e.untilExpiry(), e.untilDeadline())
		if wait <= 0 {
			wait = expirePause
			if err := e.proposer.writeTick(e.ctx); err != nil {
				wait = time.Second // the disk may be full, or another replica has become the leader
			}
		}
		select {
		case <-e.fsm.alarm.due: // a row may now expire earlier
		case <-time.After(wait):
		case <-e.ctx.Done():
			return
		}
	}
}

// untilExpiry returns the time until an entry must be written for the rows that have a time to
// live. If there are no such rows, or this replica is not the leader, it returns noExpiryWait; the
// alarm wakes run when that changes.
func (e *expiry) untilExpiry() time.Duration {
	// arm the alarm before reading the view, so that an expiry added in between is not missed
	e.fsm.alarm.expiry.Store(math.MaxUint64)
	v := e.fsm.view()
	if !e.role.leading() {
		e.fsm.alarm.expiry.Store(0)
		return noExpiryWait
	}
	now := v.TimeAt(e.fsm.stopwatch.read())
	next, untilClockEntry := v.NextExpiryBound(), clockInterval-e.fsm.sinceApplied()
	if next <= now || untilClockEntry <= 0 {
		next = v.NextExpiry()
	}
	e.fsm.alarm.expiry.Store(next)
	if next <= v.Elapsed() { // the last entry left expired rows; pause, because a client's write may remove them first
		return expirePause - e.fsm.sinceApplied()
	}
	if next <= now {
		return 0
	}
	if next == math.MaxUint64 {
		return noExpiryWait
	}
	return min(time.Duration(min(next-now, uint64(noExpiryWait/time.Millisecond)))*time.Millisecond, untilClockEntry)
}

// handoverDelay is how much elapsed time may go unrecorded in the log when leadership is handed
// over. It is also how long the leader waits for the entry that records a longer time.
const handoverDelay = 50 * time.Millisecond

// writeElapsedTime records the elapsed time in the log before leadership is handed over. A
// successor that has just started or caught up does not know how old the last entry is, so that
// time would be lost.
func (e *expiry) writeElapsedTime(ctx context.Context) {
	if e.fsm.sinceApplied() < handoverDelay || e.disk.Slow() || e.fsm.view().NextExpiry() == math.MaxUint64 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handoverDelay)
	defer cancel()
	_ = e.proposer.writeTick(ctx) // a failure only makes rows live longer
}

// WallClock returns this node's time in the unit of deadlines: milliseconds since 1970.
func WallClock() uint64 { return uint64(max(time.Now().UnixMilli(), 0)) }

// wallClockInterval is how often a leader reads its wall clock while any row has a deadline. It has
// to poll, because timers do not notice when the clock is set or the machine is suspended.
const wallClockInterval = time.Second

// untilDeadline is untilExpiry for rows with a deadline.
func (e *expiry) untilDeadline() time.Duration {
	e.fsm.alarm.deadline.Store(math.MaxUint64) // arm the alarm before reading the view, as in untilExpiry
	if !e.role.leading() {
		e.fsm.alarm.deadline.Store(0)
		return noExpiryWait
	}
	v, now := e.fsm.view(), WallClock()
	next := v.NextDeadlineBound()
	e.fsm.alarm.deadline.Store(next)
	switch {
	case v.HasHiddenRows(): // the last entry left expired rows; pause, because a client's write may remove them first
		return expirePause - e.fsm.sinceApplied()
	case next <= now: // the row may already be deleted, in which case the entry only updates the bound
		return 0
	case next == math.MaxUint64:
		return noExpiryWait
	}
	return time.Duration(min(next-now, uint64(wallClockInterval.Milliseconds()))) * time.Millisecond
}

// awaitTick waits until the leader has committed an entry that it created after this call began.
// Concurrent callers share one entry. It gives up at end, or, if end is zero, when ctx ends.
func (e *expiry) awaitTick(ctx context.Context, end time.Time) *Error {
	ctx, cancel := until(ctx, end)
	defer cancel()
	_, err := e.tickRounds.wait(ctx)
	return err
}

// tickRound writes an entry with the current time, or asks the leader to write one. It returns a
// readPoint, always zero, only so that readRounds can run it.
func (e *expiry) tickRound(ctx context.Context) (readPoint, *Error) {
	ctx, cancel := context.WithTimeout(ctx, e.cfg.Tuning.ConfirmTimeout)
	defer cancel()
	leader, isWritten := "", false
	if r := e.guard.Raft(); r != nil {
		leader = string(raftguard.Leader(r))
	}
	if leader == e.cfg.ID {
		isWritten = e.proposer.writeTick(ctx) == nil
	} else if leader != "" {
		reply, ok := e.peers.get(leader).call(ctx, controlFrame{kind: controlTick})
		isWritten = ok && reply.answer == controlYes
	}
	if !isWritten {
		return readPoint{}, newError(wire.CodeNoLeader, "a key has reached its deadline, but no leader of shard "+
			e.shardText+" was available to record its expiry: try again")
	}
	return readPoint{}, nil
}

// expiryInterval sets the rate at which expired rows are removed while clients write: one row per
// interval. Removing a row takes about a microsecond, so each replica spends 4% of a core on it.
const expiryInterval = 25 * time.Microsecond

// expiryPace spreads the removal of a large number of expired rows over time. Without it, every
// entry would remove store.MaxExpirations rows, which takes longer than the rest of a write.
type expiryPace struct {
	lastEntry time.Time
	wasTick   bool // the last entry contained only a tick
}

// next returns the store.Entry.ExpiryLimit for an entry that is proposed now, or 0 if the default
// limit should apply.
func (p *expiryPace) next(now time.Time, commands []store.Command) uint64 {
	isTick := len(commands) == 1 && commands[0].Kind == store.CommandTick
	isIdle := isTick && p.wasTick
	limit := uint64(now.Sub(p.lastEntry) / expiryInterval)
	p.lastEntry, p.wasTick = now, isTick
	for i := range commands { // allow one more removal per operation, so that removal always outpaces insertion
		limit++
		if t := commands[i].Transaction; t != nil {
			limit += uint64(max(len(t.Then), len(t.Else)) + len(t.Keys))
		}
	}
	if isIdle || limit >= store.MaxExpirations {
		return 0
	}
	return limit
}

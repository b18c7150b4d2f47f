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

// expiry makes the leader write entries when rows are due, by time to live or by deadline.
type expiry struct {
	*env
	role       *role
	fsm        *fsm
	proposer   *proposer
	peers      *controlPeers
	tickRounds *readRounds
}

// expiryAlarm lets the state machine wake expiry.run when a row is due earlier than that expects.
type expiryAlarm struct {
	expiry   atomic.Uint64 // the time of the state machine for which it waits; 0: it does not lead
	deadline atomic.Uint64 // the same for the wall clock
	due      await.Signal
}

// expirePause is the pause between entries that only remove rows. Each removes up to
// store.MaxExpirations, and other writes have their turn in between.
const expirePause = 10 * time.Millisecond

// clockInterval is the longest time without an entry while rows have a time to live. After a
// restart a leader knows only the time in the log, so they live longer by the time since the last
// entry.
const clockInterval = time.Second

// noExpiryWait is how long run waits if nothing expires.
const noExpiryWait = time.Hour

// run makes the leader write an entry when a row is due to expire and no other entry
// comes: entries bring the time with which the state machine removes rows.
func (e *expiry) run() {
	for {
		wait := min(e.untilExpiry(), e.untilDeadline())
		if wait <= 0 {
			wait = expirePause
			if err := e.proposer.writeTick(e.ctx); err != nil {
				wait = time.Second // no space, perhaps, or another one leads
			}
		}
		select {
		case <-e.fsm.alarm.due: // perhaps a row that expires earlier
		case <-time.After(wait):
		case <-e.ctx.Done():
			return
		}
	}
}

// untilExpiry is the time until an entry is needed for the next row. If no row expires, or this
// node does not lead, it is a long time: then the alarm ends the wait.
func (e *expiry) untilExpiry() time.Duration {
	e.fsm.alarm.expiry.Store(math.MaxUint64) // before View: an expiry that is added in between is not missed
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
	if next <= v.Elapsed() { // the last entry left rows: those of clients may come soon enough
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

// handoverDelay is how much time may be missing in the log at a handover, and how long the leader
// waits for an entry that adds it.
const handoverDelay = 50 * time.Millisecond

// writeElapsedTime precedes a handover. A successor that has just started or caught up does not
// know how old the last entry is.
func (e *expiry) writeElapsedTime(ctx context.Context) {
	if e.fsm.sinceApplied() < handoverDelay || e.disk.Slow() || e.fsm.view().NextExpiry() == math.MaxUint64 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, handoverDelay)
	defer cancel()
	_ = e.proposer.writeTick(ctx) // after an error rows only live longer
}

// WallClock returns the time of this node as deadlines have it: in ms since 1970.
func WallClock() uint64 { return uint64(max(time.Now().UnixMilli(), 0)) }

// wallClockInterval is how often a leader looks at its wall clock while rows have a deadline.
// Timers do not notice that this clock was set, or that the machine was suspended.
const wallClockInterval = time.Second

// untilDeadline is untilExpiry for rows with a deadline.
func (e *expiry) untilDeadline() time.Duration {
	e.fsm.alarm.deadline.Store(math.MaxUint64) // before View, as in untilExpiry
	if !e.role.leading() {
		e.fsm.alarm.deadline.Store(0)
		return noExpiryWait
	}
	v, now := e.fsm.view(), WallClock()
	next := v.NextDeadlineBound()
	e.fsm.alarm.deadline.Store(next)
	switch {
	case v.HasHiddenRows(): // entries of clients may come soon enough
		return expirePause - e.fsm.sinceApplied()
	case next <= now: // the row may be gone: then the entry only corrects the bound
		return 0
	case next == math.MaxUint64:
		return noExpiryWait
	}
	return time.Duration(min(next-now, uint64(wallClockInterval.Milliseconds()))) * time.Millisecond
}

// awaitTick returns when an entry is committed that the leader has made after the call. Readers
// share these entries. It waits until end at most; the zero time: until ctx ends.
func (e *expiry) awaitTick(ctx context.Context, end time.Time) *Error {
	ctx, cancel := until(ctx, end)
	defer cancel()
	_, err := e.tickRounds.wait(ctx)
	return err
}

// tickRound writes an entry, or asks the leader to. It gives no read point.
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
		return readPoint{}, newError(wire.CodeNoLeader, "a key has reached its deadline, and no leader of shard "+e.shardText+" could write that to the log: try again")
	}
	return readPoint{}, nil
}

// expiryInterval is the time for each overdue row while clients write. To remove a row takes about
// a microsecond, so each replica spends 4 % of a core on it.
const expiryInterval = 25 * time.Microsecond

// expiryPace spreads the removal of very many rows over time. Without it each entry would remove
// store.MaxExpirations of them, which takes longer than the rest of a write.
type expiryPace struct {
	lastEntry time.Time
	wasTick   bool // the last entry had no other command
}

// next returns the store.Entry.ExpiryLimit for an entry that is proposed now; 0: none is needed.
func (p *expiryPace) next(now time.Time, commands []store.Command) uint64 {
	isTick := len(commands) == 1 && commands[0].Kind == store.CommandTick
	isIdle := isTick && p.wasTick
	limit := uint64(now.Sub(p.lastEntry) / expiryInterval)
	p.lastEntry, p.wasTick = now, isTick
	for i := range commands { // however fast rows are added, more are removed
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

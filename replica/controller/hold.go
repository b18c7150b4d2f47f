package controller

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/wire"
)

// MaxHold is how long writes are held at most.
const MaxHold = time.Second

// hold keeps writes in the proposer's queue for a moment, so that a backup or a transfer of
// leadership finds no entry in flight.
type hold struct {
	id    string // of the backup or transfer that holds the writes; "": they are not held
	since time.Time
	next  time.Time // no other hold begins before
	timer *time.Timer
	idle  broadcast // fires when no entry is in flight any more
}

// HoldWrites keeps new writes waiting until ReleaseWrites is called with the same id, or for
// MaxHold, and returns when none is in flight. This replica must lead. Between two holds writes go
// on for at least as long as they were held: so nobody can stop them for good.
func (c *Controller) HoldWrites(ctx context.Context, id string) error {
	if r := c.raft(); r == nil || r.State() != raft.Leader {
		return c.misdirected()
	}
	ctx, cancel := context.WithTimeout(ctx, MaxHold)
	defer cancel()
	b := c.proposer
	if !b.hold(id) {
		return newError(wire.CodeOverloaded, "writes of shard "+c.shardText+" were held for a backup or a change of leader a moment ago: try again")
	}
	for {
		idle := b.mu.hold.idle.wait()
		if b.inFlight() == 0 {
			return nil
		}
		select {
		case <-idle:
		case <-ctx.Done():
			b.release(id)
			return newError(wire.CodeOverloaded, "the writes of shard "+c.shardText+" that are under way take too long: try again")
		}
	}
}

// ReleaseWrites lets the writes go on that HoldWrites keeps waiting under this id.
func (c *Controller) ReleaseWrites(id string) { c.proposer.release(id) }

// transferHoldID is the id of the hold during a transfer of leadership.
const transferHoldID = "transfer of leadership"

// holdForTransfer keeps new writes waiting until release is called. Raft would step down with
// entries in flight, and their outcome would be unknown. If these take long, the transfer goes on
// without a hold: it may be meant to replace a slow leader.
func (c *Controller) holdForTransfer(ctx context.Context) (release func()) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Tuning.ElectionTimeout/2)
	defer cancel()
	if c.HoldWrites(ctx, transferHoldID) != nil {
		return func() {}
	}
	return func() { c.ReleaseWrites(transferHoldID) }
}

// hold begins a hold, unless another one is under way or ended a moment ago.
func (b *proposer) hold(id string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	h, now := &b.mu.hold, time.Now()
	if h.id != "" || now.Before(h.next) {
		return false
	}
	h.id, h.since = id, now
	h.timer = time.AfterFunc(MaxHold, func() { b.release(id) })
	return true
}

func (b *proposer) release(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	h := &b.mu.hold
	if id == "" || h.id != id {
		return
	}
	h.timer.Stop()
	now := time.Now()
	h.id, h.next = "", now.Add(now.Sub(h.since))
	b.signal()
}

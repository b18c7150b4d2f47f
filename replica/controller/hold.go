package controller

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/wire"
)

// MaxHold is how long writes are held at most.
const MaxHold = time.Second

// hold keeps writes in the proposer's queue for a moment, so that a backup finds the shard at rest.
type hold struct {
	id    string // of the backup that holds the writes; "": they are not held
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
		return newError(wire.CodeOverloaded, "writes of shard "+c.shardText+" were held for another backup a moment ago: try again")
	}
	if !b.awaitIdle(ctx) {
		b.release(id)
		return newError(wire.CodeOverloaded, "the writes of shard "+c.shardText+" that are under way take too long: try again")
	}
	return nil
}

// ReleaseWrites lets the writes go on that HoldWrites keeps waiting under this id.
func (c *Controller) ReleaseWrites(id string) { c.proposer.release(id) }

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

// pauseForTransfer keeps all new writes waiting until resume is called, urgent ones too. Raft would
// step down with entries in flight, and their outcome would be unknown. It waits for those only
// half an election timeout: the transfer may be meant to replace a slow leader.
func (b *proposer) pauseForTransfer(ctx context.Context) (resume func()) {
	b.addPauses(1)
	ctx, cancel := context.WithTimeout(ctx, b.c.cfg.Tuning.ElectionTimeout/2)
	defer cancel()
	b.awaitIdle(ctx)
	return sync.OnceFunc(func() { b.addPauses(-1) })
}

func (b *proposer) addPauses(n int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.pauses += n
	b.signal()
}

// awaitIdle waits until no entry is in flight. It reports false if ctx ends first.
func (b *proposer) awaitIdle(ctx context.Context) bool {
	for {
		idle := b.mu.hold.idle.wait()
		if b.inFlight() == 0 {
			return true
		}
		select {
		case <-idle:
		case <-ctx.Done():
			return false
		}
	}
}

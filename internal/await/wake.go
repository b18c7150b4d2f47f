package await

import (
	"context"
	"sync"
	"time"
)

// Broadcast wakes all goroutines that wait for a change.
type Broadcast struct {
	mu      sync.Mutex
	waiting chan struct{}
}

// Wait returns a channel that is closed at the next Fire. To avoid missing a change, call Wait
// first, then check the state, and only then receive from the channel.
func (b *Broadcast) Wait() <-chan struct{} {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting == nil {
		b.waiting = make(chan struct{})
	}
	return b.waiting
}

// Fire wakes all that wait.
func (b *Broadcast) Fire() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.waiting != nil {
		close(b.waiting)
		b.waiting = nil
	}
}

// Signal wakes one goroutine, now or when it next receives. Several calls of Send may count as one.
type Signal chan struct{}

// NewSignal returns a signal that was not sent yet.
func NewSignal() Signal { return make(Signal, 1) }

// Send never blocks.
func (s Signal) Send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// UntilBeat returns the time until the wall clock reaches the next multiple of period. If that
// multiple is less than a tenth of the period away, the following one is used, because a timer may
// fire slightly early by the wall clock. So the result is always between 0.1 and 1.1 periods,
// whatever the wall clock does.
func UntilBeat(period time.Duration) time.Duration {
	soonest := period / 10
	next := time.Now().Add(soonest)
	return soonest + next.Truncate(period).Add(period).Sub(next)
}

// Sleep waits for d. It reports false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

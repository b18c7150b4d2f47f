package await

import (
	"context"
	"errors"
	"time"
)

// Each pause of a Backoff is twice the one before, within these bounds.
const (
	firstPause = 10 * time.Millisecond
	lastPause  = 160 * time.Millisecond
)

// Backoff paces the retries of one request. It is for one goroutine.
type Backoff struct {
	limit   time.Duration
	until   time.Time     // when limit runs out; zero before the first pause
	next    time.Duration // length of the next pause
	started func()
}

// NewBackoff returns a Backoff that allows retries for the duration limit, counted from the first
// pause. The first pause calls started.
func NewBackoff(limit time.Duration, started func()) *Backoff {
	return &Backoff{limit: limit, next: firstPause, started: started}
}

var errWaited = errors.New("waited long enough")

// Pause waits for the next pause, which doubles each time, or until news is closed. It returns an
// error once the Backoff's limit has run out or ctx has ended.
func (b *Backoff) Pause(ctx context.Context, news <-chan struct{}) error {
	now := time.Now()
	if b.until.IsZero() {
		b.until = now.Add(b.limit)
		b.started()
	}
	left := b.until.Sub(now)
	if left <= 0 {
		return errWaited
	}
	timer := time.NewTimer(min(b.next, left))
	defer timer.Stop()
	b.next = min(2*b.next, lastPause)
	select {
	case <-timer.C:
		return nil
	case <-news:
		// Start over with short pauses. The news is usually a new leader, which can answer reads a
		// few milliseconds later, once it has applied an entry of its term.
		b.next = firstPause
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// HasBegun reports whether Pause has been called.
func (b *Backoff) HasBegun() bool { return !b.until.IsZero() }

// Waited returns the time since the first pause began.
func (b *Backoff) Waited() time.Duration {
	if !b.HasBegun() {
		return 0
	}
	return b.limit - time.Until(b.until)
}

// IsHalfOver reports whether more than half of the Backoff's limit has passed.
func (b *Backoff) IsHalfOver() bool { return b.HasBegun() && time.Until(b.until) < b.limit/2 }

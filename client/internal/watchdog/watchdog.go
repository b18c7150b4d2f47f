// Package watchdog ends a request when the server has been silent for too long. The whole reply may
// take any time, as long as data keeps arriving.
package watchdog

import (
	"context"
	"fmt"
	"math"
	"time"
)

// Watchdog cancels a context when nobody reports progress for a time. Its methods may be called at
// the same time.
type Watchdog struct {
	limit time.Duration
	timer *time.Timer
}

// New makes a watchdog that is stopped. Once started, it calls cancel after limit; the cause wraps
// context.DeadlineExceeded. With a limit of 0 it never does.
func New(limit time.Duration, cancel context.CancelCauseFunc) *Watchdog {
	// A timer can only be made running: this one is stopped long before its time is up.
	timer := time.AfterFunc(math.MaxInt64, func() {
		cancel(fmt.Errorf("no answer within %s: %w", limit, context.DeadlineExceeded))
	})
	timer.Stop()
	return &Watchdog{limit: limit, timer: timer}
}

// Start begins the time anew: there was progress, or the wait for it begins.
func (w *Watchdog) Start() {
	if w.limit > 0 {
		w.timer.Reset(w.limit)
	}
}

// Stop ends the wait until the next Start.
func (w *Watchdog) Stop() { w.timer.Stop() }

// Package watchdog ends a request when the server has been silent for too long. The whole reply may
// take any time, as long as data keeps arriving.
package watchdog

import (
	"context"
	"math"
	"time"
)

// Watchdog cancels a context when no progress is reported within a time limit. It is safe for
// concurrent use.
type Watchdog struct {
	limit time.Duration
	timer *time.Timer
}

// Silence is the cause with which a Watchdog cancels. It matches context.DeadlineExceeded.
type Silence struct{ limit time.Duration }

func (s Silence) Error() string {
	return "no answer within " + s.limit.String() + ": " + context.DeadlineExceeded.Error()
}

func (Silence) Unwrap() error { return context.DeadlineExceeded }

// New makes a watchdog that is stopped. Once started, it calls cancel after limit; the cause is a
// Silence. With a limit of 0 it never does.
func New(limit time.Duration, cancel context.CancelCauseFunc) *Watchdog {
	// A timer cannot be created in the stopped state, so create it with the longest possible
	// duration and stop it immediately.
	timer := time.AfterFunc(math.MaxInt64, func() {
		cancel(Silence{limit})
	})
	timer.Stop()
	return &Watchdog{limit: limit, timer: timer}
}

// Start starts or restarts the time limit. Call it when a wait begins, and whenever there is
// progress.
func (w *Watchdog) Start() {
	if w.limit > 0 {
		w.timer.Reset(w.limit)
	}
}

// Stop ends the wait until the next Start.
func (w *Watchdog) Stop() { w.timer.Stop() }

// Package deadline tells the holder of something that expires, such as a lock, when it must stop
// relying on it.
package deadline

import (
	"sync"
	"time"
)

// Deadline is a moment on the monotonic clock that can be postponed until it has passed. It is safe
// for concurrent use.
type Deadline struct {
	passed chan struct{}

	mu       sync.Mutex // guards the fields below
	at       time.Time
	timer    *time.Timer
	isClosed bool
}

// New returns a deadline at the given time.
func New(at time.Time) *Deadline {
	d := &Deadline{passed: make(chan struct{}), at: at}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.timer = time.AfterFunc(time.Until(at), func() { d.Passed() })
	return d
}

// Passed returns a channel that is closed once the deadline has passed. Passed reads the clock
// itself, because after a pause of the process the caller may run before any timer does.
func (d *Deadline) Passed() <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.check()
	return d.passed
}

// Time returns the deadline.
func (d *Deadline) Time() time.Time {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.at
}

// Postpone moves the deadline to a later time, unless the deadline has already passed.
func (d *Deadline) Postpone(to time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.check(); !d.isClosed {
		d.at = to
		d.timer.Reset(time.Until(to))
	}
}

// End makes the deadline pass now.
func (d *Deadline) End() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.at = time.Time{}
	d.check()
}

// check closes the channel if the deadline has passed. The caller holds mu.
func (d *Deadline) check() {
	if !d.isClosed && !time.Now().Before(d.at) {
		d.isClosed = true
		d.timer.Stop()
		close(d.passed)
	}
}

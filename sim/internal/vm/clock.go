package vm

import (
	"time"

	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// Clock has the two clocks of a VM. The monotonic clock runs at its own speed. The wall clock also
// has an offset, which can change suddenly. Both clocks keep running while the VM is down.
type Clock struct {
	since  timeline.Time // simulated time at which the clock showed base
	base   float64       // nanoseconds
	rate   float64       // speed; 1 is correct
	offset time.Duration // of the wall clock
	grain  int64         // nanoseconds between two different readings; 0: 1
	floor  int64         // lowest value that the monotonic clock may still show
	// read is the latest time at which the clock was read. It can be later than the timeline's
	// time, because a running VM is ahead of the timeline.
	read timeline.Time
}

// epoch is the correct wall time at the start of every run: 2026-01-01T00:00:00Z.
const epoch = 1_767_225_600_000_000_000

// NewClock returns a correct clock.
func NewClock() *Clock { return &Clock{rate: 1} }

// Monotonic returns the value of the monotonic clock at a simulated time, in nanoseconds. It is at
// least 1, because Go's runtime treats 0 as a missing clock.
func (c *Clock) Monotonic(at timeline.Time) int64 {
	c.read = max(c.read, at)
	reading := c.exact(at)
	if c.grain > 1 {
		reading = max(1, reading/c.grain*c.grain)
	}
	return max(c.floor, reading)
}

// exact returns the value of the monotonic clock without the rounding that SetGrain adds.
func (c *Clock) exact(at timeline.Time) int64 {
	return int64(c.base+float64(at.Sub(c.since))*c.rate) + 1
}

// SetGrain makes the clocks coarse: they only show multiples of grain, so different events can have
// the same time. 0 ends this.
func (c *Clock) SetGrain(grain time.Duration) {
	c.floor = c.Monotonic(c.read)
	c.grain = int64(grain)
}

// Wall is the value of the wall clock at a simulated time, in nanoseconds since 1970.
func (c *Clock) Wall(at timeline.Time) int64 { return epoch + c.Monotonic(at) + int64(c.offset) }

// Ahead is how far the wall clock is ahead of the correct one at a simulated time.
func (c *Clock) Ahead(at timeline.Time) time.Duration {
	return time.Duration(c.exact(at)-int64(at)) + c.offset
}

// TimeOf returns the simulated time at which a correct wall clock shows t.
func TimeOf(t time.Time) timeline.Time { return timeline.Time(t.UnixNano() - epoch) }

// SetRate changes the speed of the clocks; 0 stops them. Call Machine.ClockChanged afterwards if
// the VM may be waiting.
func (c *Clock) SetRate(at timeline.Time, rate float64) {
	at = max(at, c.read) // values that were already read must not change
	c.base += float64(at.Sub(c.since)) * c.rate
	c.since, c.rate = at, rate
}

// Jump moves the wall clock forward, or back if d is negative.
func (c *Clock) Jump(d time.Duration) { c.offset += d }

// Offset returns how far the wall clock has been moved by Jump. It does not include the error that
// results from a wrong rate.
func (c *Clock) Offset() time.Duration { return c.offset }

// Rate is the current speed; 1 is correct.
func (c *Clock) Rate() float64 { return c.rate }

// real converts a duration on this clock to simulated time.
func (c *Clock) real(d time.Duration) time.Duration {
	if c.rate <= 0 {
		return stopped
	}
	return time.Duration(float64(d)/c.rate) + 1
}

// stopped is the length of a wait while the clock stands still. It is longer than any run.
const stopped = 1000 * time.Hour

package workload

import (
	"sync/atomic"
	"time"
)

// pace controls the rate of all clients together. They share it.
type pace struct {
	rate    float64 // operations a second; 0: fixed pauses
	start   time.Time
	clients int
	fixed   time.Duration
	tick    time.Duration // 0: none
	begun   atomic.Int64  // operations
}

// What the mean pause at a rate depends on.
const (
	catchUpTime = 10 * time.Second // in which clients that are behind their rate catch up
	minPause    = 10 * time.Millisecond
	maxPause    = 500 * time.Millisecond
)

// wait returns how long a client waits before its next operation. times is a random factor for the
// mean. With a tick, the wait ends at the next multiple of it, so that several clients begin at the
// same moment and compete for the same batch, leadership check and locks.
func (p *pace) wait(times float64, now time.Time) time.Duration {
	d := time.Duration(times * float64(p.mean(now)))
	if p.tick == 0 {
		return d
	}
	since := now.Sub(p.start) + d
	return (since+p.tick-1)/p.tick*p.tick - now.Sub(p.start)
}

// mean returns the mean pause before the next operation of one client. Call it exactly once for
// each operation, because it counts them. It does not depend on the end of the run, so a shorter
// run is the beginning of a longer one.
func (p *pace) mean(now time.Time) time.Duration {
	if p.rate == 0 {
		return p.fixed
	}
	behind := p.rate*now.Sub(p.start).Seconds() - float64(p.begun.Add(1))
	coming := p.rate*catchUpTime.Seconds() + behind // operations in that time
	if coming <= 0 {
		return maxPause
	}
	return min(max(time.Duration(float64(catchUpTime)*float64(p.clients)/coming), minPause), maxPause)
}

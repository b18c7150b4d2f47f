package workload

import (
	"sync/atomic"
	"time"
)

// pace controls the rate of all clients together. They share it.
type pace struct {
	rate    float64 // operations per second; 0 means that the mean pause is fixed
	start   time.Time
	clients int
	fixed   time.Duration
	tick    time.Duration // 0: none
	begun   atomic.Int64  // number of operations so far
}

// These constants determine the mean pause when a rate is set.
const (
	catchUpTime = 10 * time.Second // clients that have fallen behind the rate aim to catch up within this time
	minPause    = 10 * time.Millisecond
	maxPause    = 500 * time.Millisecond
)

// wait returns how long a client waits before its next operation. times is a random factor by which
// the mean pause is multiplied. If a tick is set, the wait ends at the next multiple of the tick,
// so that several clients begin at the same moment and compete for the same batch, leadership check
// and locks.
func (p *pace) wait(times float64, now time.Time) time.Duration {
	d := time.Duration(times * float64(p.mean(now)))
	if p.tick == 0 {
		return d
	}
	since := now.Sub(p.start) + d
	return (since+p.tick-1)/p.tick*p.tick - now.Sub(p.start)
}

// mean returns the mean pause before the next operation of one client. Call it exactly once for
// each operation, because it counts the operations. The result does not depend on the length of the
// run, so a shorter run behaves exactly like the beginning of a longer one.
func (p *pace) mean(now time.Time) time.Duration {
	if p.rate == 0 {
		return p.fixed
	}
	behind := p.rate*now.Sub(p.start).Seconds() - float64(p.begun.Add(1))
	coming := p.rate*catchUpTime.Seconds() + behind // operations needed during the next catchUpTime
	if coming <= 0 {
		return maxPause
	}
	return min(max(time.Duration(float64(catchUpTime)*float64(p.clients)/coming), minPause), maxPause)
}

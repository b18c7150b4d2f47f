package timeline

import (
	"container/heap"
	"time"
)

// Time is the simulated time since the start of the run, in nanoseconds. Nodes do not see it,
// because they have their own clocks.
type Time int64

// Add returns the time d later.
func (t Time) Add(d time.Duration) Time { return t + Time(d) }

// Sub returns the time from u to t.
func (t Time) Sub(u Time) time.Duration { return time.Duration(t - u) }

// Timeline is a queue of events ordered by simulated time. It is not safe for concurrent use.
type Timeline struct {
	now    Time
	pushed uint64
	queue  queue
}

// Event is a planned event, which Cancel can prevent.
type Event struct {
	at    Time
	order uint64 // events at the same time run in the order in which they were added
	run   func()
}

// Now is the time of the current event.
func (t *Timeline) Now() Time { return t.now }

// At calls f at the given time. If that has passed, it calls f after the current event and those
// that are already due.
func (t *Timeline) At(at Time, f func()) *Event {
	if at < t.now {
		at = t.now
	}
	t.pushed++
	e := &Event{at: at, order: t.pushed, run: f}
	heap.Push(&t.queue, e)
	return e
}

// After calls f after the duration d.
func (t *Timeline) After(d time.Duration, f func()) *Event { return t.At(t.now.Add(d), f) }

// Elapsed is Now as the time since the start of the run.
func (t *Timeline) Elapsed() time.Duration { return time.Duration(t.now) }

// Repeat calls do repeatedly, with a pause before each call, until stop is called. Each pause is at
// least a millisecond, so that simulated time always advances.
func (t *Timeline) Repeat(pause func() time.Duration, do func()) (stop func()) {
	stopped := false
	var next func()
	wait := func() { t.After(max(pause(), time.Millisecond), next) }
	next = func() {
		if !stopped {
			do()
			wait()
		}
	}
	wait()
	return func() { stopped = true }
}

// Cancel prevents e. It does nothing if e is nil or has already happened.
func (t *Timeline) Cancel(e *Event) {
	if e != nil {
		e.run = nil // it stays in the queue until its time, so that Cancel is fast
	}
}

// Next runs the next event if it is not after end, and reports whether it did. Otherwise it sets
// the clock to end.
func (t *Timeline) Next(end Time) bool {
	for len(t.queue) > 0 {
		if t.queue[0].at > end {
			break
		}
		e := heap.Pop(&t.queue).(*Event)
		if e.run == nil {
			continue
		}
		t.now = e.at
		run := e.run
		e.run = nil
		run()
		return true
	}
	t.now = max(t.now, end)
	return false
}

// Len is the number of planned events, including canceled ones.
func (t *Timeline) Len() int { return len(t.queue) }

type queue []*Event

func (q queue) Len() int { return len(q) }
func (q queue) Less(i, j int) bool {
	if q[i].at != q[j].at {
		return q[i].at < q[j].at
	}
	return q[i].order < q[j].order
}
func (q queue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *queue) Push(x any)   { *q = append(*q, x.(*Event)) }
func (q *queue) Pop() any {
	old := *q
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*q = old[:len(old)-1]
	return e
}

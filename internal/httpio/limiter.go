package httpio

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// Limiter bounds the number of requests in flight. Further requests are refused at once, so that
// the others are not slowed down. The memory of requests is bounded by a budget.Budget.
type Limiter struct {
	maxRequests atomic.Int64
	requests    atomic.Int64
	refusals    struct {
		sync.Mutex
		since time.Time // start of the one-second window that count covers
		count int
	}
}

// NewLimiter allows this number of requests in flight.
func NewLimiter(requests int64) *Limiter {
	l := &Limiter{}
	l.SetLimit(requests)
	return l
}

// SetLimit changes the number. Requests in flight continue.
func (l *Limiter) SetLimit(requests int64) { l.maxRequests.Store(requests) }

// Enter counts a request, or refuses it with CodeOverloaded. After a nil error the caller must call
// Leave.
func (l *Limiter) Enter() error {
	if limit := l.maxRequests.Load(); l.requests.Add(1) > limit {
		l.requests.Add(-1)
		refusal := wire.Errorf(wire.CodeOverloaded,
			"%d requests are in flight, the limit of this node: try again later", limit)
		refusal.RetryAfter = l.nextRetryAfter()
		return refusal
	}
	return nil
}

// A refusal costs almost as much CPU time as a put. To spread out the retries, the clients that are
// refused within one second are divided into groups, and each group is told to wait one second
// longer than the previous group.
const (
	refusalsPerGroup  = 100
	longestRetryAfter = 8 // seconds
)

// nextRetryAfter counts a refusal, and returns how many seconds its client should wait.
func (l *Limiter) nextRetryAfter() int {
	l.refusals.Lock()
	defer l.refusals.Unlock()
	if time.Since(l.refusals.since) >= time.Second {
		l.refusals.since, l.refusals.count = time.Now(), 0
	}
	group := l.refusals.count / refusalsPerGroup
	l.refusals.count++
	return 1 + group%longestRetryAfter
}

// Leave ends a request that Enter has counted.
func (l *Limiter) Leave() { l.requests.Add(-1) }

// Requests is the number of requests in flight.
func (l *Limiter) Requests() int64 { return l.requests.Load() }

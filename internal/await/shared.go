package await

import (
	"context"
	"sync"
	"time"
)

// Shared lets many requests share one query to other nodes: while one request runs the query, the
// others wait for its answer, which is then cached for a short time. golang.org/x/sync/singleflight
// is not used because it neither caches the answer nor ends the query early when the request that
// runs it gives up.
type Shared[T any] struct {
	mu     sync.Mutex
	latest *question[T]
}

type question[T any] struct {
	over      chan struct{} // closed when the other fields are set
	answer    T
	complete  bool // false if the request that ran the query gave up before it had the answer
	goodUntil time.Time
}

// Get returns the answer of fetch, which is called either by this request or by a concurrent or
// recent one. fetch reports whether its answer is complete, and a complete answer is cached for
// freshFor. abandoned is true if this request waited for another request's fetch, and either ctx
// ended first or that fetch was incomplete.
func (s *Shared[T]) Get(
	ctx context.Context, freshFor time.Duration, fetch func() (answer T, complete bool),
) (answer T, abandoned bool) {
	s.mu.Lock()
	q := s.latest
	if q == nil || q.expired() {
		q = &question[T]{over: make(chan struct{})}
		s.latest = q
		s.mu.Unlock()
		q.answer, q.complete = fetch()
		if q.complete {
			q.goodUntil = time.Now().Add(freshFor)
		}
		close(q.over)
		return q.answer, false
	}
	s.mu.Unlock()
	select {
	case <-q.over:
		return q.answer, !q.complete
	case <-ctx.Done():
		return answer, true
	}
}

// expired reports whether the query has finished and its answer may no longer be reused.
func (q *question[T]) expired() bool {
	select {
	case <-q.over:
		return time.Now().After(q.goodUntil)
	default:
		return false
	}
}

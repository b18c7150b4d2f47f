package await

import (
	"context"
	"sync"
	"time"
)

// Shared lets many requests share one question to other nodes: while one request asks, the
// others wait for the same answer, which stays valid for some time. golang.org/x/sync/singleflight
// does neither that nor end a question early when the request that asks gives up.
type Shared[T any] struct {
	mu     sync.Mutex
	latest *question[T]
}

type question[T any] struct {
	over      chan struct{} // closed when the other fields are set
	answer    T
	complete  bool // false: the one who asked gave up before it had the answer
	goodUntil time.Time
}

// Get returns the answer of fetch, called by this request or a short time ago by another one. An
// answer stays valid for freshFor. fetch reports whether its answer is complete. abandoned means
// that another request asked, and that one of the two gave up before there was an answer.
func (s *Shared[T]) Get(ctx context.Context, freshFor time.Duration, fetch func() (answer T, complete bool)) (answer T, abandoned bool) {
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

// expired reports whether the answer is there and no longer good.
func (q *question[T]) expired() bool {
	select {
	case <-q.over:
		return time.Now().After(q.goodUntil)
	default:
		return false
	}
}

package httpserver

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// Before a stopping server closes idle connections, it waits until no request has arrived for
// quietTime, but no longer than lastRequestsTime.
const (
	quietTime        = 50 * time.Millisecond
	lastRequestsTime = time.Second
)

// lastRequests lets a stopping server close each active connection with a final reply that has
// "Connection: close". If the server closed a connection between two requests, the next request
// might already be on its way, and the client could not know whether it was executed.
type lastRequests struct {
	begun   atomic.Bool
	arrived atomic.Bool // a request has started or finished since serve last checked

	mu struct {
		sync.Mutex
		listeners []net.Listener
	}
}

func (l *lastRequests) add(listener net.Listener) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.listeners = append(l.mu.listeners, listener)
}

// handler makes each request the last one of its connection once serve has begun.
func (l *lastRequests) handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if l.begun.Load() {
			l.arrived.Store(true)
			w.Header()["Connection"] = []string{"close"}
		}
		next.ServeHTTP(w, r)
		if l.begun.Load() { // a request that began earlier leaves its connection open, so expect one more
			l.arrived.Store(true)
		}
	})
}

// serve closes the listeners. It returns when clients no longer use their connections, or ctx ends.
func (l *lastRequests) serve(ctx context.Context) {
	l.mu.Lock()
	l.begun.Store(true)
	for _, listener := range l.mu.listeners {
		_ = listener.Close() // fails only if the listener is already closed
	}
	l.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, lastRequestsTime)
	defer cancel()
	for {
		select {
		case <-time.After(quietTime):
		case <-ctx.Done():
			return
		}
		if !l.arrived.Swap(false) {
			return
		}
	}
}

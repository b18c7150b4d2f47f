package client

import (
	"context"
	"sync"
	"time"
)

// closeTimeout limits the time that Close spends on the functions of BeforeClose.
const closeTimeout = 3 * time.Second

// Close releases the locks, leaderships and jobs that were taken through the client, and removes
// its waiters from the queues of locks. That takes at most 3 s; what cannot be released in this
// time expires. Close then ends all calls and watches, and closes all connections. Calls in
// progress and later calls fail with ErrClosed. A write that was already sent has an unknown
// outcome.
//
// Close always returns nil, and may be called more than once.
func (c *Client) Close() error {
	c.lifetime.end()
	c.sender.connections.close()
	return nil
}

// BeforeClose makes Close call release while the client still works. It is meant for packages such
// as client/lock, which hold something in the cluster. Close calls all such functions concurrently
// and waits for them, so release must return when its context ends. The function forget undoes the
// registration. BeforeClose returns ErrClosed if Close was already called.
func (c *Client) BeforeClose(release func(context.Context)) (forget func(), err error) {
	return c.lifetime.register(release)
}

// lifetime is the time from New to Close.
type lifetime struct {
	ctx    context.Context // ends with the cause ErrClosed
	cancel context.CancelCauseFunc
	ending sync.Once

	mu       sync.Mutex
	releases map[*func(context.Context)]struct{} // guarded by mu; nil once end was called
}

func newLifetime() *lifetime {
	l := &lifetime{releases: map[*func(context.Context)]struct{}{}}
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	return l
}

// bind returns a context that also ends when the client is closed. The caller must call release.
func (l *lifetime) bind(ctx context.Context) (bound context.Context, release func()) {
	bound, cancel := context.WithCancelCause(ctx)
	if l.ctx.Err() != nil { // AfterFunc would cancel only later, from another goroutine
		cancel(ErrClosed)
	}
	stop := context.AfterFunc(l.ctx, func() { cancel(ErrClosed) })
	return bound, func() {
		stop()
		cancel(nil)
	}
}

func (l *lifetime) register(release func(context.Context)) (forget func(), err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.releases == nil {
		return nil, ErrClosed
	}
	l.releases[&release] = struct{}{}
	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.releases, &release)
	}, nil
}

// end calls the registered functions, and then ends all bound contexts.
func (l *lifetime) end() {
	l.ending.Do(func() {
		defer l.cancel(ErrClosed)
		l.mu.Lock()
		releases := l.releases
		l.releases = nil
		l.mu.Unlock()
		ctx, cancel := context.WithTimeout(l.ctx, closeTimeout)
		defer cancel()
		var running sync.WaitGroup
		for release := range releases {
			running.Add(1)
			go func() {
				defer running.Done()
				(*release)(ctx)
			}()
		}
		running.Wait()
	})
}

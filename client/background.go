package client

import (
	"context"
	"sync"
	"time"
)

// backgroundPause is the least time between two runs of a backgroundTask.
const backgroundPause = time.Second

// backgroundTask is work that many calls ask for, and that one goroutine does for all of them.
type backgroundTask struct {
	ctx  context.Context // ends when the client is closed
	work func(context.Context)

	mu    sync.Mutex    // guards the fields below
	done  chan struct{} // nil unless a run is waiting or in progress
	ended time.Time     // when the last run ended
}

// start starts a run, unless a run is already waiting or in progress. The returned channel is
// closed when that run has ended.
func (t *backgroundTask) start() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.done == nil {
		t.done = make(chan struct{})
		go t.run(time.Until(t.ended.Add(backgroundPause)))
	}
	return t.done
}

func (t *backgroundTask) run(delay time.Duration) {
	if sleep(t.ctx, delay, 0) == nil && t.ctx.Err() == nil {
		t.work(t.ctx)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.done)
	t.done, t.ended = nil, time.Now()
}

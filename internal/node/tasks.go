package node

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
)

// tasks are the goroutines of a node or router. If one fails, the process must end.
type tasks struct {
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	fatal   chan error // has the first failure
}

func newTasks() *tasks {
	t := &tasks{fatal: make(chan error, 1)}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	return t
}

// start runs a task in a goroutine. An error of the task is fatal, unless it is one that an orderly
// shutdown causes.
func (t *tasks) start(task func(context.Context) error) {
	t.running.Go(func() {
		err := task(t.ctx)
		if err != nil && !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) &&
			!errors.Is(err, context.Canceled) {
			t.fail(err)
		}
	})
}

// loop runs a task that cannot fail.
func (t *tasks) loop(task func(context.Context)) { t.running.Go(func() { task(t.ctx) }) }

func (t *tasks) fail(err error) {
	select {
	case t.fatal <- err:
	default:
	}
}

// wait returns the first failure, or nil when ctx ends.
func (t *tasks) wait(ctx context.Context) error {
	select {
	case err := <-t.fatal:
		return err
	case <-ctx.Done():
		return nil
	}
}

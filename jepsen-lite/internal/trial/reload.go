package trial

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// reloadTimeout is the time after which a reload without effect is requested again. HAProxy's
// master starts itself again (exec) after its first worker runs, and loses a signal that arrives at
// that moment.
const reloadTimeout = 10 * time.Second

// reloaded requests a new worker from HAProxy's master until a new one serves. The proof is the
// process id of the worker that replies.
func reloaded(ctx context.Context, ask func(context.Context) error, worker func(context.Context) (string, error)) (string, error) {
	before, err := worker(ctx)
	if err != nil {
		return "", err
	}
	for {
		if err := ask(ctx); err != nil {
			return "", err
		}
		limited, cancel := context.WithTimeout(ctx, reloadTimeout)
		after := ""
		err := cluster.WaitFor(limited, "HAProxy's new worker", func(ctx context.Context) (err error) {
			if after, err = worker(ctx); err != nil || after == before {
				err = errors.Join(errors.New("worker "+after), err)
			}
			return err
		})
		cancel()
		if err == nil {
			return fmt.Sprintf("HAProxy's worker is process %s, was %s", after, before), nil
		}
		if ctx.Err() != nil {
			return "", err
		}
	}
}

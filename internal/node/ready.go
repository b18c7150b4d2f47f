package node

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// readyPause is the time between two checks of a server that is starting.
const readyPause = 20 * time.Millisecond

// AwaitReady waits until /v1/health/ready would answer 200. If the node fails first, it returns
// that error. If ctx ends first, it returns ctx's error together with the reasons why the node is
// not ready.
func (n *Node) AwaitReady(ctx context.Context) error { return n.stack.awaitReady(ctx, n.Wait) }

// AwaitReady is like Node.AwaitReady.
func (r *Router) AwaitReady(ctx context.Context) error { return r.stack.awaitReady(ctx, r.Wait) }

// AwaitReady waits until every shard has a leader and every replica is ready. Its errors are those
// of Node.AwaitReady.
func (d *Dev) AwaitReady(ctx context.Context) error { return d.router.stack.awaitReady(ctx, d.Wait) }

func (s *Stack) awaitReady(ctx context.Context, awaitFailure func(context.Context) error) error {
	for {
		// The check has its own timeouts. If ctx could cancel it, it would report misleading
		// reasons.
		reasons := s.health.NotReady(context.WithoutCancel(ctx))
		if len(reasons) == 0 {
			return nil
		}
		pause, cancel := context.WithTimeout(ctx, readyPause)
		err := awaitFailure(pause)
		cancel()
		if err != nil {
			return err
		}
		if ctx.Err() != nil {
			return fmt.Errorf("%s: %w", strings.Join(reasons, "; "), context.Cause(ctx))
		}
	}
}

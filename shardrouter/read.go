package shardrouter

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kvorum/kvorum/wire"
)

// read carries out a read at any replica that answers. It asks them all, again and again, until one
// answers or the time to wait is over. With spread it begins with another replica each time.
func (r *Router) read(ctx context.Context, shard uint32, spread bool, try attempt) error {
	return r.readUntil(ctx, shard, spread, false, r.newWaiter(), try)
}

// readUntil is read with a waiter that its caller has made. localFailed says that the local replica
// has just failed to answer; it is left out of the first round.
func (r *Router) readUntil(ctx context.Context, shard uint32, spread, localFailed bool, wait *waiter, try attempt) error {
	for round := 0; ; round++ {
		news := r.leaderNews(shard) // before the round: a change in between is not missed
		order := r.readOrder(shard, spread)
		if localFailed && round == 0 {
			order = slices.DeleteFunc(order, func(to target) bool { return to.local != nil })
		}
		reached, last := r.askInOrder(ctx, shard, order, try)
		if last == nil && reached {
			return nil
		}
		if last != nil && !canRetryRead(last) {
			return finalError(last)
		}
		if !reached {
			r.askSeeds(ctx)
		}
		if err := wait.pause(ctx, news); err != nil {
			return r.gaveUpError(shard, last)
		}
	}
}

// askInOrder asks a shard's replicas one after the other until one gives a final answer. last is
// nil after success, the refusal if it is final, otherwise the last error: of a replica that was
// reached, if any was.
func (r *Router) askInOrder(ctx context.Context, shard uint32, order []target, try attempt) (reached bool, last error) {
	for _, to := range order {
		began := time.Now()
		err := r.hangs.attempt(ctx, to, try)
		r.unresponsive.noteRead(to.node, err, began)
		if err == nil || !canRetryRead(err) {
			return true, err
		}
		var noReply *transportError
		if !errors.As(err, &noReply) || noReply.sent {
			reached, last = true, err
		} else if last == nil {
			last = err
		}
		r.noteRefusal(shard, to, err)
		if ctx.Err() != nil {
			break
		}
	}
	return reached, last
}

// canRetryRead reports whether another replica may answer a read that failed with err. A read has
// no effect, so it may also be repeated after a lost reply.
func canRetryRead(err error) bool {
	var noReply *transportError
	if errors.As(err, &noReply) {
		return true
	}
	code := wire.AsError(err).Code
	return slices.Contains(retryableCodes, code) || code == wire.CodeReadTimeout || code == wire.CodeInternal
}

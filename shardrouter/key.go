package shardrouter

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// Do implements kv.Service.
func (r *Router) Do(ctx context.Context, req *kv.Request) (reply kv.Reply, err error) {
	deadline := time.Now().Add(r.cfg.RequestTimeout)
	req.AttemptTimeout = r.cfg.ReadAttempt
	err = r.shards.AtKey(ctx, req.Key, func(shard wire.Shard) (err error) {
		local, has := r.dir.Local(shard)
		readsHere := req.Operation.Reads() && has && local.Local.HasCaughtUp() && !r.shards.breakers.isOpen(shard) &&
			!r.shards.unresponsive.has(local.Node)
		if readsHere { // fast path for most reads, which avoids creating a context and a timer
			if reply, err = local.Replica.Execute(ctx, req); err == nil || !canRetryRead(err) {
				return err
			}
			r.shards.unresponsive.noteRead(local.Node, err, deadline.Add(-r.cfg.RequestTimeout))
		}
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		reply, err = r.executeIn(ctx, shard, req, readsHere)
		return err
	})
	return reply, err
}

// executeIn executes the request at a suitable replica of the shard, with retries. localFailed says
// that the local replica has just failed to answer it.
func (r *Router) executeIn(
	ctx context.Context, shard wire.Shard, req *kv.Request, localFailed bool,
) (reply kv.Reply, err error) {
	try := func(ctx context.Context, to kv.Target) (err error) {
		if reply, err = to.Replica.Execute(ctx, req); !to.IsLocal() {
			r.metrics.countForward(err)
			r.dir.noteEpoch(reply.Receipt.Epoch)
		}
		return err
	}
	if req.Operation.Reads() {
		spread := req.Consistency == wire.Stale || req.Consistency == wire.Bounded
		options := readOptions{spread: spread, needsLeader: !spread, localFailed: localFailed}
		err = r.shards.readWith(ctx, shard, options, try)
	} else {
		err = r.shards.Write(ctx, shard, try)
	}
	return reply, err
}

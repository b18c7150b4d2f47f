package shardrouter

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// watchFeed collects the updates of several shards in one queue.
type watchFeed struct {
	queue         *kv.WatchQueue
	subscriptions []kv.Subscription
}

// gapTimeout limits the wait for each further replica once one replica has reported that it lacks
// the requested changes. Most likely all replicas lack them, and the client must be told so before
// it times out and retries.
const gapTimeout = 400 * time.Millisecond

// add subscribes to one shard, at any replica that still has all changes after query.After.
func (f *watchFeed) add(ctx context.Context, s *Shards, shard wire.Shard, query kv.ShardWatch) error {
	var gap error
	tried, replicas, timeout := 0, len(s.dir.readTargets(shard)), s.readAttempt
	full := map[string]bool{} // nodes to which all connections for watches are in use
	err := s.Read(ctx, shard, func(ctx context.Context, to kv.Target) error {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		tried++
		subscription, err := to.Replica.Watch(ctx, query, f.queue)
		if err == nil {
			f.subscriptions = append(f.subscriptions, subscription)
			return nil
		}
		if errors.Is(err, kv.ErrTooManyWatches) {
			if full[to.Node] = true; len(full) < replicas {
				return wire.Errorf(wire.CodeNotReady, "%v: %v", to, err)
			}
			return wire.Errorf(wire.CodeOverloaded, "this node has no replica of shard %d, and no connection left "+
				"for one more watch there: watch at a node that has a replica, or try again later", shard)
		}
		if wire.AsError(err).Code == wire.CodeWatchGap {
			if gap == nil {
				tried = 1 // try all replicas again, because earlier failures may have been temporary
			}
			gap, timeout = err, min(timeout, gapTimeout)
			// make the error retryable, because another replica may have the changes
			err = wire.Errorf(wire.CodeNotReady, "%v", err)
		}
		if gap != nil && tried >= replicas {
			return gap
		}
		return err
	})
	if err != nil && gap != nil {
		return gap
	}
	return err
}

func (f *watchFeed) requestPositions() {
	for _, subscription := range f.subscriptions {
		subscription.RequestPosition()
	}
}

func (f *watchFeed) close() {
	for _, subscription := range f.subscriptions {
		subscription.Close()
	}
	f.subscriptions = nil
	if f.queue != nil {
		f.queue.Close()
	}
}

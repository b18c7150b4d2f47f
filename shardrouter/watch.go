package shardrouter

import (
	"cmp"
	"context"
	"errors"
	"hash/crc32"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// keyWatch implements kv.Watch. WATCHES.md describes the protocol.
type keyWatch struct {
	ctx     context.Context // ends the watch
	shards  *Shards
	budget  *budget.Budget
	timeout time.Duration // for opening the rows, or the subscriptions

	keys     store.Keys
	buckets  store.BucketSet // the buckets that may contain the watched keys
	previous bool            // the client also wants each key's value before the change
	scope    cursorScope     // of its event ids

	rows       *merge              // the initial listing of the keys; nil once it has been sent
	feed       watchFeed           // the changes that follow the initial listing
	seen       store.Position      // the changes that the client has seen; nil means that the watch starts now
	catchingUp map[wire.Shard]bool // shards that have not yet delivered their backlog of changes
	ready      bool                // the "ready" event has been sent
	wrote      time.Time           // when something was sent last
	requested  time.Time           // when positions were requested last
}

// Watch implements kv.Service.
func (r *Router) Watch(ctx context.Context, query kv.WatchQuery) (kv.Watch, error) {
	routing, keys := r.dir.Routing(), query.Keys()
	if len(routing.Table.Slots) == 0 {
		return nil, kv.ErrNoTable
	}
	k := &keyWatch{
		ctx: ctx, shards: r.shards, budget: r.cfg.Budget, timeout: r.cfg.RequestTimeout,
		keys: keys, buckets: store.AllBuckets(), previous: query.Previous,
		scope: cursorScope{routing.Fingerprint, crc32.ChecksumIEEE(keys.Start)},
	}
	if !keys.IsPrefix {
		bucket := store.BucketOf(keys.Start)
		k.buckets, k.scope.keys = store.BucketRange(bucket, bucket), ^k.scope.keys
	}
	if err := k.begin(query); err != nil {
		k.Close() // the subscriptions of some shards may already be open
		return nil, err
	}
	return k, nil
}

func (k *keyWatch) begin(query kv.WatchQuery) (err error) {
	k.requested = time.Now()
	switch {
	case query.After != "":
		if k.seen, err = k.scope.parseEventID(query.After); err != nil {
			return err
		}
	case !query.FromNow:
		return k.openRows()
	}
	return k.subscribe()
}

// openRows opens the initial listing of the watched keys, and sets k.seen to the revisions of its
// views, so that the changes continue from there.
func (k *keyWatch) openRows() error {
	ctx, cancel := context.WithTimeout(k.ctx, k.timeout)
	defer cancel()
	scan := kv.ShardScan{
		Selection:   store.Selection{Prefix: k.keys.Start},
		Limit:       math.MaxInt,
		Consistency: wire.Linearizable,
	}
	if !k.keys.IsPrefix {
		scan.Limit = 1 // if the key exists, it is the first of all keys that have it as a prefix
	}
	return k.shards.WhileSplitting(ctx, func([]wire.Shard) (bool, error) {
		shards := slices.Sorted(maps.Keys(k.shards.dir.Routing().BucketsByShard(k.buckets)))
		rows, err := openMerge(ctx, k.shards, shards, scan)
		if err != nil {
			return true, err
		}
		missing := k.buckets
		k.seen = nil
		for _, source := range rows.sources {
			missing = missing.Without(source.header.Buckets)
			k.seen = append(k.seen, store.ShardRevision{Shard: source.shard, Revision: source.header.Revision})
		}
		if missing != "" {
			rows.close()
			return false, nil
		}
		k.rows = rows
		return true, nil
	})
}

// subscribe replaces all subscriptions with new ones that start after k.seen. During a split it
// waits for the new slot table. It then rewrites k.seen to list every subscribed shard, before any
// event is sent. Otherwise the position of a new shard would be derived from its parent's, and
// would appear to advance with the parent's events.
func (k *keyWatch) subscribe() error {
	ctx, cancel := context.WithTimeout(k.ctx, k.timeout)
	defer cancel()
	return k.shards.FollowMoves(ctx, func() error {
		k.Close()
		k.feed.queue, k.catchingUp = kv.NewWatchQueue(k.budget), map[wire.Shard]bool{}
		bucketsOf := k.shards.dir.Routing().BucketsByShard(k.buckets)
		var start store.Position
		for i, shard := range slices.Sorted(maps.Keys(bucketsOf)) {
			query := kv.ShardWatch{Keys: k.keys, Buckets: bucketsOf[shard], After: k.seen, Previous: k.previous}
			if err := k.feed.add(ctx, k.shards, shard, query); err != nil {
				return err
			}
			start = append(start, store.ShardRevision{Shard: shard, Revision: k.feed.subscriptions[i].Start()})
			k.catchingUp[shard] = true
		}
		k.seen = start
		return nil
	})
}

// Next returns the next row of the initial listing. It subscribes to the changes only after the
// last row, so that no changes queue up while the client reads the rows.
func (k *keyWatch) Next() (wire.Entry, bool, error) {
	for k.rows != nil {
		row, more, err := k.rows.next()
		switch {
		case err != nil:
			return wire.Entry{}, false, err
		case k.ctx.Err() != nil:
			return wire.Entry{}, false, context.Cause(k.ctx)
		case !more:
			return wire.Entry{}, false, k.subscribe()
		case k.keys.Has(row.Key):
			return row, true, nil
		}
	}
	return wire.Entry{}, false, nil
}

func (k *keyWatch) Receive(send func(kv.Event) error) error {
	updates, _ := k.feed.queue.Wait(k.ctx.Done(), kv.HeartbeatInterval)
	if k.ctx.Err() != nil {
		return k.end(nil, send)
	}
	if time.Since(k.requested) >= kv.BusyPositionInterval {
		k.requested = time.Now()
		k.feed.requestPositions()
	}
	for _, update := range updates {
		var err error
		switch {
		case update.Err != nil: // an error is always the last update in its queue
			err = k.resume(update.Err, send)
		case update.Position != nil:
			err = k.sendPosition(*update.Position, send)
		default:
			err = k.sendChange(update.Change, send)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// resume subscribes again after a subscription has ended, for example because its replica was
// closed or some of the keys moved to another shard. It ends the watch if the client was too slow.
func (k *keyWatch) resume(reason *wire.Error, send func(kv.Event) error) error {
	if reason.Code == wire.CodeWatchSlow {
		return k.end(reason, send)
	}
	if err := k.subscribe(); err != nil {
		return k.end(err, send)
	}
	return nil
}

// end returns the error with which the watch ends. It first sends the current event ID, because the
// ID of the last heartbeat may be too old for the client to resume from.
func (k *keyWatch) end(reason error, send func(kv.Event) error) error {
	if k.ready {
		_ = send(kv.Event{ID: k.eventID()})
	}
	return cmp.Or(context.Cause(k.ctx), reason)
}

func (k *keyWatch) sendPosition(at store.ShardRevision, send func(kv.Event) error) error {
	k.seen.Advance(at)
	delete(k.catchingUp, at.Shard)
	if len(k.catchingUp) > 0 || (k.ready && time.Since(k.wrote) < kv.HeartbeatInterval) {
		return nil
	}
	event := kv.Event{ID: k.eventID()}
	if !k.ready {
		event.Kind = wire.EventReady
	}
	k.ready, k.wrote = true, time.Now()
	return send(event)
}

func (k *keyWatch) sendChange(c *kv.KeyChange, send func(kv.Event) error) error {
	k.wrote = time.Now()
	k.seen.Advance(c.At)
	change := wire.KeyEvent{
		Entry: wire.Entry{
			Key:       c.Key,
			Value:     c.Value,
			Revision:  c.Revision,
			TTL:       c.TTL,
			ExpiresAt: wire.DeadlineAt(c.Deadline),
		},
		HasValue: c.Kind == wire.EventPut,
	}
	if c.PreviousRevision > 0 {
		change.Previous = &wire.Entry{Value: c.PreviousValue, Revision: c.PreviousRevision}
	}
	return send(kv.Event{Kind: c.Kind, ID: k.eventID(), Change: change})
}

func (k *keyWatch) eventID() string { return k.scope.formatEventID(k.seen) }

func (k *keyWatch) Close() {
	if k.rows != nil {
		k.rows.close()
		k.rows = nil
	}
	k.feed.close()
}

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

package shardrouter

import (
	"cmp"
	"context"
	"hash/crc32"
	"maps"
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

	page       *watchPage          // the current part of the existing rows; nil once all have been sent
	feed       watchFeed           // the changes after seen
	seen       store.Position      // the changes that the client has seen; nil means that the watch starts now
	catchingUp map[wire.Shard]bool // shards that have not yet delivered their backlog of changes
	ready      bool                // the "ready" event has been sent
	wrote      time.Time           // when something was sent last
	requested  time.Time           // when positions were requested last
	resumed    time.Time           // when resume subscribed last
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
		return k.openPage(nil)
	}
	return k.subscribe()
}

// openPage opens the rows that follow the key after, and then subscribes. Because of this order,
// each subscription's first position is at least the revision of the page's view.
func (k *keyWatch) openPage(after []byte) error {
	ctx, cancel := context.WithTimeout(k.ctx, k.timeout)
	defer cancel()
	page, err := openWatchPage(ctx, k.shards, k.keys, k.buckets, after)
	if err != nil {
		return err
	}
	k.page = page
	if k.seen == nil {
		k.seen = page.position()
	}
	return k.subscribe()
}

// subscribe replaces all subscriptions with new ones that start after k.seen. During a split it
// waits for the new slot table. It then rewrites k.seen to list every subscribed shard, before any
// event is sent. Otherwise the position of a new shard would be derived from its parent's, and
// would appear to advance with the parent's events.
func (k *keyWatch) subscribe() error {
	ctx, cancel := context.WithTimeout(k.ctx, k.timeout)
	defer cancel()
	return k.shards.FollowMoves(ctx, func() error {
		k.feed.close()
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

// SendExisting implements kv.Watch. It alternates between a page of rows and the changes that were
// made in the meantime, so that neither old views nor unsent changes accumulate.
func (k *keyWatch) SendExisting(send func(kv.Event) error) error {
	for k.page != nil {
		backlog := k.feed.queue.Take() // from now on the queue is limited
		if err := k.sendRows(send); err != nil {
			return err
		}
		if err := k.catchUp(backlog, send); err != nil {
			return err
		}
		if k.page.final {
			k.page = nil
			return k.sendReady(send)
		}
		if err := k.openPage(k.page.last); err != nil {
			return err
		}
	}
	return nil
}

// sendRows sends rows of the page until none are left, or until the queued changes need attention.
func (k *keyWatch) sendRows(send func(kv.Event) error) error {
	defer k.page.close()
	for k.page.isEmpty() || !k.feed.queue.NeedsReading() {
		row, more, err := k.page.next()
		switch {
		case k.ctx.Err() != nil:
			return context.Cause(k.ctx)
		case err != nil && k.page.isEmpty():
			return err
		case !more: // after an error, such as a view that was dropped, the next page continues
			return nil
		}
		if err := send(kv.Event{Kind: wire.EventPut, Change: wire.KeyEvent{Entry: row, HasValue: true}}); err != nil {
			return err
		}
	}
	return nil
}

// catchUp handles the given updates and those in the queue, until every shard has delivered its
// backlog and the queue is empty. The client then has the current state of all keys that the pages
// have covered. The events have no ID, because no other connection could continue the pages.
func (k *keyWatch) catchUp(updates []kv.WatchUpdate, send func(kv.Event) error) error {
	advanced := false // a change has arrived since the last subscription
	for {
		for _, update := range updates {
			var err error
			switch {
			case update.Err != nil && update.Err.Code == wire.CodeWatchSlow && advanced:
				// The client could only start over, but the replicas may still have the changes.
				advanced, err = false, k.subscribe()
			case update.Err != nil:
				err = k.resume(update.Err, send)
			case update.Position != nil:
				k.reach(*update.Position)
			default:
				advanced = true
				k.seen.Advance(update.Change.At)
				if k.page.lacks(update.Change) {
					err = send(eventOf(update.Change, ""))
				}
			}
			if err != nil {
				return err
			}
		}
		if len(k.catchingUp) > 0 {
			updates, _ = k.feed.queue.Wait(k.ctx.Done(), kv.HeartbeatInterval)
		} else if updates = k.feed.queue.Take(); len(updates) == 0 {
			return nil
		}
		if k.ctx.Err() != nil {
			return context.Cause(k.ctx)
		}
	}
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

// resubscribeInterval is the shortest time between two calls of resume that subscribe. Without it,
// a subscription that always fails at the same change would be repeated without a pause.
const resubscribeInterval = 100 * time.Millisecond

// resume subscribes again after a subscription has ended, for example because its replica was
// closed or some of the keys moved to another shard. It ends the watch if the client was too slow,
// or if this node has no memory for a change, because another subscription would not help.
func (k *keyWatch) resume(reason *wire.Error, send func(kv.Event) error) error {
	if reason.Code == wire.CodeWatchSlow || reason.Code == wire.CodeOverloaded {
		return k.end(reason, send)
	}
	if pause := resubscribeInterval - time.Since(k.resumed); pause > 0 {
		select {
		case <-time.After(pause):
		case <-k.ctx.Done():
		}
	}
	k.resumed = time.Now()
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

// reach records a position. The first position of a subscription follows its backlog.
func (k *keyWatch) reach(at store.ShardRevision) {
	k.seen.Advance(at)
	delete(k.catchingUp, at.Shard)
}

func (k *keyWatch) sendPosition(at store.ShardRevision, send func(kv.Event) error) error {
	k.reach(at)
	switch {
	case len(k.catchingUp) > 0:
		return nil
	case !k.ready:
		return k.sendReady(send)
	case time.Since(k.wrote) < kv.HeartbeatInterval:
		return nil
	}
	k.wrote = time.Now()
	return send(kv.Event{ID: k.eventID()})
}

func (k *keyWatch) sendReady(send func(kv.Event) error) error {
	k.ready, k.wrote = true, time.Now()
	return send(kv.Event{Kind: wire.EventReady, ID: k.eventID()})
}

func (k *keyWatch) sendChange(c *kv.KeyChange, send func(kv.Event) error) error {
	k.wrote = time.Now()
	k.seen.Advance(c.At)
	return send(eventOf(c, k.eventID()))
}

func eventOf(c *kv.KeyChange, id string) kv.Event {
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
	return kv.Event{Kind: c.Kind, ID: id, Change: change}
}

func (k *keyWatch) eventID() string { return k.scope.formatEventID(k.seen) }

func (k *keyWatch) Close() {
	if k.page != nil {
		k.page.close()
	}
	k.feed.close()
}

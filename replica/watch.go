package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
)

// watches delivers the changes of a shard to its watchers. While there are any watchers, one
// goroutine examines each new view and looks up the watchers of each changed key. The cost of a
// change therefore does not depend on the number of watchers of other keys.
type watches struct {
	controller *controller.Controller
	shard      wire.Shard

	mu struct {
		sync.Mutex
		seen    *store.View // the newest view whose changes have all been delivered
		byKey   map[string]map[*watch]struct{}
		byStart map[string]map[*watch]struct{} // by prefix
		lengths map[int]int                    // for each length, the number of watched prefixes of that length
		count   int
		running bool
		closed  bool
		// sincePosition is the size in bytes of the changes since the position was last sent to all
		// watches.
		sincePosition uint64
	}
	joined sync.WaitGroup
}

// watch is one watch of keys in this shard.
type watch struct {
	query kv.ShardWatch
	queue *kv.WatchQueue
}

// needsMoreThan reports whether the watch asks for previous values, but the change no longer has
// its previous value.
func (o *watch) needsMoreThan(c *store.Change) bool { return o.query.Previous && c.LacksOldValue() }

func (w *watches) init(c *controller.Controller, shard wire.Shard) {
	w.controller, w.shard = c, shard
	w.mu.byKey = map[string]map[*watch]struct{}{}
	w.mu.byStart = map[string]map[*watch]struct{}{}
	w.mu.lengths = map[int]int{}
}

// subscription is the handle of a watch.
type subscription struct {
	all   *watches
	w     *watch
	start store.Revision
}

// Watch implements kv.Replica.
func (r *Replica) Watch(ctx context.Context, query kv.ShardWatch, queue *kv.WatchQueue) (kv.Subscription, error) {
	// Read linearizably, so that this replica has every change that the watcher may already have
	// seen at another replica.
	view, _, err := r.controller.Read(ctx, controller.ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return nil, err
	}
	if _, known := view.Identity(); !known {
		return nil, wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	if err := r.watches.ownsAll(view, query.Buckets); err != nil {
		return nil, err
	}
	start, isKnown := view.Revision(), true
	if query.After != nil {
		start, isKnown = view.SeenUpTo(query.After)
	}
	added := &watch{query, queue}
	missed, complete := added.changesSince(start, view) // called without the mutex, because it may read many rows
	if !isKnown || !complete {
		return nil, errWatchGap()
	}
	if err := r.watches.begin(added, missed, view.Revision()); err != nil {
		return nil, err
	}
	return subscription{&r.watches, added, start}, nil
}

// changesSince returns the changes after the given revision that match the watch. It returns false
// if the view no longer has all of them, or lacks previous values that the watch asks for.
func (o *watch) changesSince(after store.Revision, view *store.View) ([]*store.Change, bool) {
	changes, complete := view.ChangesSince(after, o.query.Keys, o.query.Buckets)
	return changes, complete && !slices.ContainsFunc(changes, o.needsMoreThan)
}

// begin registers a watch. missed holds the changes up to the revision upTo that the watcher has
// not seen. begin queues them first, followed by any changes since upTo.
func (w *watches) begin(added *watch, missed []*store.Change, upTo store.Revision) *wire.Error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.closed {
		return errClosing()
	}
	w.passOn()
	if err := w.ownsAll(w.mu.seen, added.query.Buckets); err != nil {
		return err
	}
	later, complete := added.changesSince(upTo, w.mu.seen)
	if !complete {
		return errWatchGap()
	}
	for _, c := range append(missed, later...) {
		added.queue.Push(kv.WatchUpdate{Change: w.change(c, added.query.Previous)})
	}
	added.queue.Push(w.position())
	w.add(added)
	if !w.mu.running {
		w.mu.running = true
		w.joined.Go(w.run)
	}
	return nil
}

// position returns an update that tells a watcher up to which revision all changes have been
// delivered.
func (w *watches) position() kv.WatchUpdate {
	return kv.WatchUpdate{Position: &store.ShardRevision{Shard: w.shard, Revision: w.mu.seen.Revision()}}
}

func errClosing() *wire.Error {
	return wire.Errorf(wire.CodeDraining, "this replica is being closed: resume the watch at another replica")
}

func errWatchGap() *wire.Error {
	return wire.Errorf(wire.CodeWatchGap, "the changes since this position are not available, because it is too old "+
		"or belongs to other data: start a new watch without a position")
}

func (o subscription) Start() store.Revision { return o.start }

func (o subscription) Close() {
	o.all.mu.Lock()
	defer o.all.mu.Unlock()
	o.all.remove(o.w)
}

// RequestPosition queues the current position for the watcher, after all changes up to that
// position.
func (o subscription) RequestPosition() {
	o.all.mu.Lock()
	defer o.all.mu.Unlock()
	o.all.passOn()
	if o.all.has(o.w) {
		o.w.queue.Push(o.all.position())
	}
}

// add registers a watch. The caller must hold mu. The same applies to all methods below that do not
// lock mu themselves.
func (w *watches) add(added *watch) {
	keys := added.query.Keys
	groups := w.groupsOf(keys)
	if groups[string(keys.Start)] == nil {
		groups[string(keys.Start)] = map[*watch]struct{}{}
		if keys.IsPrefix {
			w.mu.lengths[len(keys.Start)]++
		}
	}
	groups[string(keys.Start)][added] = struct{}{}
	w.mu.count++
}

func (w *watches) groupsOf(keys store.Keys) map[string]map[*watch]struct{} {
	if keys.IsPrefix {
		return w.mu.byStart
	}
	return w.mu.byKey
}

func (w *watches) has(o *watch) bool {
	_, there := w.groupsOf(o.query.Keys)[string(o.query.Keys.Start)][o]
	return there
}

func (w *watches) remove(gone *watch) {
	if !w.has(gone) {
		return
	}
	groups, start := w.groupsOf(gone.query.Keys), string(gone.query.Keys.Start)
	delete(groups[start], gone)
	w.mu.count--
	if len(groups[start]) > 0 {
		return
	}
	delete(groups, start)
	if !gone.query.Keys.IsPrefix {
		return
	}
	length := len(start)
	if w.mu.lengths[length]--; w.mu.lengths[length] == 0 {
		delete(w.mu.lengths, length)
	}
}

// run delivers changes until no watches are left, or until the controller closes.
func (w *watches) run() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w.joined.Go(func() { w.confirmLoop(ctx) })
	for {
		changed := w.controller.Changed()
		w.mu.Lock()
		if w.mu.count == 0 {
			w.mu.running, w.mu.seen = false, nil // do not keep an old view in memory
			w.mu.Unlock()
			return
		}
		w.passOn()
		w.mu.Unlock()
		select {
		case <-changed:
		case <-w.controller.Closed():
			w.endAll(errClosing())
			return
		}
	}
}

func (w *watches) endAll(reason *wire.Error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.endIf(func(*watch) *wire.Error { return reason })
	w.mu.running, w.mu.closed = false, true
}

// each calls f for all watches. f may remove them.
func (w *watches) each(f func(*watch)) {
	for _, groups := range []map[string]map[*watch]struct{}{w.mu.byKey, w.mu.byStart} {
		for _, group := range groups {
			for o := range group {
				f(o)
			}
		}
	}
}

// endIf ends the watches for which f returns a reason.
func (w *watches) endIf(f func(*watch) *wire.Error) {
	w.each(func(o *watch) {
		if reason := f(o); reason != nil {
			w.remove(o)
			o.queue.Push(kv.WatchUpdate{Err: reason})
		}
	})
}

// passOn delivers all changes up to the current view to their watchers.
func (w *watches) passOn() {
	before, now := w.mu.seen, w.controller.View()
	if now == before || w.mu.count == 0 {
		w.mu.seen = now
		return
	}
	w.mu.seen = now
	changes, complete := now.ChangesAfter(before)
	if !complete {
		w.endIf(func(*watch) *wire.Error { return errWatchGap() })
		return
	}
	for _, c := range changes {
		w.passOnChange(c)
		w.mu.sincePosition += c.Bytes()
	}
	if now.Buckets() != before.Buckets() {
		w.endIf(func(o *watch) *wire.Error { return w.ownsAll(now, o.query.Buckets) })
	}
	w.refreshPositions()
}

// All watches are sent the current position whenever the changes since the last time amount to a
// quarter of the history that a replica keeps, but to at least minBytesPerPosition.
const (
	positionsPerHistory = 4
	minBytesPerPosition = 64 << 10
)

// refreshPositions periodically sends the current position to all watches. Without it, the position
// of a watch whose keys rarely change would fall out of the history when other keys are written.
// The watch could then not resume after a split or at another replica.
func (w *watches) refreshPositions() {
	if w.mu.sincePosition < max(w.controller.WatchHistoryBytes()/positionsPerHistory, minBytesPerPosition) {
		return
	}
	w.mu.sincePosition = 0
	position := w.position()
	w.each(func(o *watch) { o.queue.Push(position) })
}

func (w *watches) passOnChange(c *store.Change) {
	key, bucket := c.Key(), store.BucketOf(c.Key())
	var whole, noPrevious *kv.KeyChange // the change with and without its previous value, shared by all watchers
	tell := func(group map[*watch]struct{}) {
		for o := range group {
			if !o.query.Buckets.Has(bucket) {
				continue
			}
			if o.needsMoreThan(c) {
				w.remove(o)
				o.queue.Push(kv.WatchUpdate{Err: errWatchGap()})
				continue
			}
			change := &whole
			if !o.query.Previous {
				change = &noPrevious
			}
			if *change == nil {
				*change = w.change(c, o.query.Previous)
			}
			o.queue.Push(kv.WatchUpdate{Change: *change})
		}
	}
	tell(w.mu.byKey[string(key)])
	for length := range w.mu.lengths {
		if length <= len(key) {
			tell(w.mu.byStart[string(key[:length])])
		}
	}
}

func (w *watches) change(c *store.Change, withPrevious bool) *kv.KeyChange {
	change := &kv.KeyChange{
		At:       store.ShardRevision{Shard: w.shard, Revision: c.Revision},
		Revision: uint64(c.Revision),
		Key:      c.Key(),
	}
	switch c.Kind {
	case store.Stored:
		change.Kind = "put"
	case store.Removed:
		change.Kind = "deleted"
	case store.Expired:
		change.Kind = "expired"
	}
	if row, current := c.Row(); current {
		change.Revision, change.Value, change.Deadline = uint64(row.Revision), row.Value, row.Deadline
		if row.Expires > 0 {
			change.TTL = uint64(w.controller.ExpiresIn(row.Expires).Milliseconds())
		}
	}
	if before, current := c.Before(); current && withPrevious {
		change.PreviousValue, change.PreviousRevision = before.Value, uint64(before.Revision)
	}
	return change
}

// ownsAll returns an error unless the shard owns all the given buckets.
func (w *watches) ownsAll(view *store.View, buckets store.BucketSet) *wire.Error {
	if foreign := buckets.Without(view.Buckets()); foreign != "" {
		return notOwner(w.shard, view, foreign.First().Slot(), view.Ownership().MovedTo(foreign.First()))
	}
	return nil
}

// A replica that is cut off from its shard, or was removed from it, receives no changes. Its
// watchers would still get heartbeats, and would believe that nothing has changed. So while there
// are watches, the replica regularly confirms that it is up to date. If it cannot, it ends the
// watches, and they resume at another replica.
const (
	confirmInterval = 2 * time.Second
	// maxUnconfirmed is how long confirmations may fail before the watches are ended. It is longer
	// than an election, so that an election does not end all watches.
	maxUnconfirmed = 10 * time.Second
)

// confirmLoop checks every confirmInterval that the replica is up to date, until ctx ends. Its cost
// does not depend on the number of watches.
func (w *watches) confirmLoop(ctx context.Context) {
	ticker := time.NewTicker(confirmInterval)
	defer ticker.Stop()
	for confirmed := time.Now(); ; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		_, _, err := w.controller.Read(ctx, controller.ReadOptions{
			Consistency: wire.Bounded,
			MaxStale:    confirmInterval,
			Timeout:     confirmInterval,
		})
		if err == nil {
			confirmed = time.Now()
		} else if ctx.Err() == nil && time.Since(confirmed) >= maxUnconfirmed {
			w.endUnconfirmed(err)
		}
	}
}

func (w *watches) endUnconfirmed(cause error) {
	reason := wire.Errorf(wire.CodeNotReady, "this replica may miss changes: resume the watch at another replica (%v)",
		cause)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.endIf(func(*watch) *wire.Error { return reason })
}

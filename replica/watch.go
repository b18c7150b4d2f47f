package replica

import (
	"context"
	"slices"
	"sync"

	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// WatchQuery says which keys of a shard somebody watches: one key, or all with a prefix.
type WatchQuery struct {
	Key    []byte        `json:"key,omitempty"` // empty: by prefix
	Prefix []byte        `json:"prefix,omitempty"`
	Slots  store.SlotSet `json:"slots"` // only in these; the shard must own them all
	// After is what the watcher has seen already, in the same slots; nil: everything until now.
	After *store.Position `json:"after,omitempty"`
	// NoPrevious leaves out the values before the changes. See WatchURL for how it is sent.
	NoPrevious bool `json:"-"`
}

func (q *WatchQuery) keys() store.Keys {
	if len(q.Key) > 0 {
		return store.Keys{Start: q.Key}
	}
	return store.Keys{Start: q.Prefix, IsPrefix: true}
}

// needsMoreThan reports whether the watch asks for a value that a change does not have any more.
func (q *WatchQuery) needsMoreThan(c *store.Change) bool { return !q.NoPrevious && c.LacksOldValue() }

// KeyChange is a change of a key that is watched. It is read only.
type KeyChange struct {
	Kind             string     `json:"kind"` // put, deleted or expired
	Slot             store.Slot `json:"slot"`
	Revision         uint64     `json:"revision"`
	Key              []byte     `json:"key"`
	Value            []byte     `json:"value,omitempty"`             // after a put
	TTL              uint64     `json:"ttl_ms,omitempty"`            // of a put: how long the key lives
	Deadline         uint64     `json:"deadline,omitempty"`          // of a put: see store.Row
	PreviousRevision uint64     `json:"previous_revision,omitempty"` // 0: the key was absent
	PreviousValue    []byte     `json:"previous_value,omitempty"`
	RestoredRows     *uint64    `json:"restored_rows,omitempty"` // see store.Change.RestoredRows
}

// WatchNews is what a watcher gets: a change, or one of the others.
type WatchNews struct {
	Change *KeyChange `json:"change,omitempty"`
	// Position: the watcher has got all changes up to here.
	Position *store.Position `json:"position,omitempty"`
	// Err ends the watch. With CodeSlotMoved another shard has some of the slots, and the watcher
	// can go on there after its position. With CodeWatchGap this replica does not have all changes.
	Err *wire.Error `json:"error,omitempty"`
}

// watches tells watchers what changes in a shard. While there are any, one goroutine looks at each
// new view, so that a change costs the same work however many watchers it does not concern.
type watches struct {
	controller *controller.Controller
	notOwner   func(store.Slot, store.Epoch, store.Shard) *wire.Error

	mu struct {
		sync.Mutex
		seen    *store.View // all its changes were passed on
		byKey   map[string]map[*watch]struct{}
		byStart map[string]map[*watch]struct{} // by prefix
		lengths map[int]int                    // how many prefixes have this length
		count   int
		running bool
		closed  bool
		// bytes of the changes since all watches were told the position
		sincePosition uint64
	}
	joined sync.WaitGroup
}

type watch struct {
	query WatchQuery
	push  func(WatchNews)
}

func (w *watches) init(c *controller.Controller, notOwner func(store.Slot, store.Epoch, store.Shard) *wire.Error) {
	w.controller, w.notOwner = c, notOwner
	w.mu.byKey, w.mu.byStart, w.mu.lengths = map[string]map[*watch]struct{}{}, map[string]map[*watch]struct{}{}, map[int]int{}
}

// Watching is one watch of keys in this shard.
type Watching struct {
	all *watches
	w   *watch
}

// Watch calls push for each later change, in the order of the log, until Stop is called or it has
// pushed an error. push must not block, and must not call Watching. First come the changes since
// query.After, then the present position.
func (r *Replica) Watch(ctx context.Context, query WatchQuery, push func(WatchNews)) (*Watching, error) {
	// so that this replica has everything that the watcher may have seen at another one
	view, _, err := r.controller.Read(ctx, controller.ReadOptions{Consistency: wire.Linearizable})
	if err != nil {
		return nil, err
	}
	if _, known := view.Identity(); !known {
		return nil, wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	}
	watching, err := r.watches.begin(query, push)
	if err != nil && wire.AsError(err).Code == wire.CodeWatchGap {
		// The missing changes may be of other keys only. This reads all watched rows, so it is done
		// only now, and outside of the mutex.
		query.After = view.SkipUnchanged(query.After, query.keys())
		return r.watches.begin(query, push)
	}
	return watching, err
}

func (w *watches) begin(query WatchQuery, push func(WatchNews)) (*Watching, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.closed {
		return nil, errClosing()
	}
	if w.mu.count == 0 {
		w.mu.seen = w.controller.View()
	}
	w.passOn()
	view := w.mu.seen
	if err := w.ownsAll(view, query.Slots); err != nil {
		return nil, err
	}
	if query.After != nil {
		changes, complete := view.ChangesSince(query.After, query.Slots)
		if !complete || slices.ContainsFunc(changes, func(c *store.Change) bool { return query.needsMoreThan(c) && query.keys().Has(c.Key()) }) {
			return nil, errWatchGap()
		}
		for _, c := range changes {
			if query.keys().Has(c.Key()) {
				push(WatchNews{Change: w.change(c, query.NoPrevious)})
			}
		}
	}
	push(WatchNews{Position: view.Position(query.Slots)})
	query.After = nil // it is large, and not needed any more
	added := &watch{query, push}
	w.add(added)
	if !w.mu.running {
		w.mu.running = true
		w.joined.Go(w.run)
	}
	return &Watching{w, added}, nil
}

func errClosing() *wire.Error {
	return wire.Errorf(wire.CodeDraining, "this replica is being closed: go on at another one")
}

func errWatchGap() *wire.Error {
	return wire.Errorf(wire.CodeWatchGap, "this position is too old, or of other data: the changes since then are not kept; begin anew without it")
}

// Stop ends the watch. It may be called twice.
func (o *Watching) Stop() {
	o.all.mu.Lock()
	defer o.all.mu.Unlock()
	o.all.remove(o.w)
}

// TellPosition pushes the present position, behind all changes up to it.
func (o *Watching) TellPosition() {
	o.all.mu.Lock()
	defer o.all.mu.Unlock()
	o.all.passOn()
	if _, there := o.all.sameTarget(o.w)[o.w]; there {
		o.w.push(WatchNews{Position: o.all.mu.seen.Position(o.w.query.Slots)})
	}
}

// sameTarget returns the watches with the same key or prefix. The caller holds mu, as for all
// methods below.
func (w *watches) sameTarget(of *watch) map[*watch]struct{} {
	if len(of.query.Key) > 0 {
		return w.mu.byKey[string(of.query.Key)]
	}
	return w.mu.byStart[string(of.query.Prefix)]
}

func (w *watches) add(added *watch) {
	group := w.sameTarget(added)
	if group == nil {
		group = map[*watch]struct{}{}
		if key := added.query.Key; len(key) > 0 {
			w.mu.byKey[string(key)] = group
		} else {
			w.mu.byStart[string(added.query.Prefix)] = group
			w.mu.lengths[len(added.query.Prefix)]++
		}
	}
	group[added] = struct{}{}
	w.mu.count++
}

func (w *watches) remove(gone *watch) {
	group := w.sameTarget(gone)
	if _, there := group[gone]; !there {
		return
	}
	delete(group, gone)
	w.mu.count--
	if len(group) > 0 {
		return
	}
	if len(gone.query.Key) > 0 {
		delete(w.mu.byKey, string(gone.query.Key))
		return
	}
	delete(w.mu.byStart, string(gone.query.Prefix))
	length := len(gone.query.Prefix)
	if w.mu.lengths[length]--; w.mu.lengths[length] == 0 {
		delete(w.mu.lengths, length)
	}
}

// run passes on changes until there are no watches.
func (w *watches) run() {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	w.joined.Go(func() { w.keepConfirmed(ctx) })
	for {
		changed := w.controller.Changed()
		w.mu.Lock()
		if w.mu.count == 0 {
			w.mu.running, w.mu.seen = false, nil // keeps no old view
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
			o.push(WatchNews{Err: reason})
		}
	})
}

// passOn tells the watchers of all changes up to the present view.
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
	if now.Epoch() != before.Epoch() {
		w.endIf(func(o *watch) *wire.Error { return w.ownsAll(now, o.query.Slots) })
	}
	w.refreshPositions()
}

// All watches get the position after a quarter of the changes that a replica keeps.
const (
	positionsPerHistory = 4
	minBytesPerPosition = 64 << 10
)

// refreshPositions lets a quiet watch go on after a split or at another replica, however much was
// written to other keys.
func (w *watches) refreshPositions() {
	if w.mu.sincePosition < max(w.controller.WatchHistoryBytes()/positionsPerHistory, minBytesPerPosition) {
		return
	}
	w.mu.sincePosition = 0
	shared := map[store.SlotSet]*store.Position{}
	w.each(func(o *watch) {
		if shared[o.query.Slots] == nil {
			shared[o.query.Slots] = w.mu.seen.Position(o.query.Slots)
		}
		o.push(WatchNews{Position: shared[o.query.Slots]})
	})
}

func (w *watches) passOnChange(c *store.Change) {
	key := c.Key()
	var whole, noPrevious *KeyChange // all watchers share these two
	tell := func(group map[*watch]struct{}) {
		for o := range group {
			if !o.query.Slots.Has(c.Slot) {
				continue
			}
			if o.query.needsMoreThan(c) {
				w.remove(o)
				o.push(WatchNews{Err: errWatchGap()})
				continue
			}
			change := &whole
			if o.query.NoPrevious {
				change = &noPrevious
			}
			if *change == nil {
				*change = w.change(c, o.query.NoPrevious)
			}
			o.push(WatchNews{Change: *change})
		}
	}
	tell(w.mu.byKey[string(key)])
	for length := range w.mu.lengths {
		if length <= len(key) {
			tell(w.mu.byStart[string(key[:length])])
		}
	}
}

func (w *watches) change(c *store.Change, noPrevious bool) *KeyChange {
	change := &KeyChange{Slot: c.Slot, Revision: uint64(c.Revision), Key: c.Key()}
	switch c.Kind {
	case store.Stored:
		change.Kind = "put"
	case store.Removed:
		change.Kind = "deleted"
	case store.Expired:
		change.Kind = "expired"
	}
	if row, present := c.Row(); present {
		change.Value, change.Deadline = row.Value, row.Deadline
		if row.Expires > 0 {
			change.TTL = uint64(w.controller.ExpiresIn(row.Expires).Milliseconds())
		}
	}
	if before, present := c.Before(); present && !noPrevious {
		change.PreviousValue, change.PreviousRevision = before.Value, uint64(before.Revision)
	}
	if rows, restoring := c.RestoredRows(); restoring {
		change.RestoredRows = new(rows)
	}
	return change
}

// ownsAll returns an error if the shard does not own one of the slots.
func (w *watches) ownsAll(view *store.View, slots store.SlotSet) *wire.Error {
	for slot := range slots.All() {
		if o := view.Ownership(slot); !o.Owned {
			return w.notOwner(slot, view.Epoch(), o.MovedTo)
		}
	}
	return nil
}

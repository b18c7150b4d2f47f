package shardrouter

import (
	"bytes"
	"context"
	"hash/crc32"
	"math"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/internal/httpio"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/replica"
	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

const (
	lastEventID = "Last-Event-Id"
	// heartbeat is how often a quiet stream gets something. HAProxy closes it after 15 s.
	heartbeat = 5 * time.Second
	// watchBytes is what a watch takes besides its connection, in bytes.
	watchBytes = 16 << 10
)

// keyWatch is one client's watch of a key, or of all keys with a prefix.
type keyWatch struct {
	router   *Router
	key      []byte // empty: by prefix
	prefix   []byte
	previous bool       // the client wants the values before, too
	ids      positionOf // makes and reads the ids of events

	out        *httpio.EventStream
	seen       store.Position // what the client has been told; Slots: where that is known
	catchingUp store.SlotSet  // whose shards have not yet sent what there was
	ready      bool           // the event ready was sent
	wrote      time.Time      // when something was sent last
	queue      *replica.WatchQueue
	shards     []shardWatch
	reading    sync.WaitGroup // for other nodes' news
	failed     *wire.Error    // the reply has begun, and the watch can't go on
}

// serveWatch streams the changes of keys: first the present rows or the changes since the last
// event, then each change as it happens. It holds a place among the requests in flight only until
// then.
func (r *Router) serveWatch(w http.ResponseWriter, req *http.Request) {
	start := time.Now()
	held := r.cfg.Budget.Holder()
	defer held.Close()
	k := &keyWatch{router: r}
	ctx, end := r.auth.whileValid(req.Context())
	defer end()
	req = req.WithContext(ctx)
	err := httpio.Serve(w, req, r.ids, r.limiter, http.MethodGet, func(w http.ResponseWriter, req *http.Request) error {
		if err := httpio.TakeMemory(held, watchBytes+httpio.StreamBytes); err != nil {
			return err
		}
		return k.begin(w, req)
	})
	if err != nil {
		k.close() // those of some shards may be open
		r.fail(w, req, "watch", err, start)
		return
	}
	held.Give(httpio.StreamBytes)
	r.metrics.countOther("watch", nil, start)
	if req.Method == http.MethodHead {
		k.close()
		return
	}
	r.metrics.watches.Inc()
	defer r.metrics.watches.Dec()
	defer k.close()
	if k.failed == nil {
		k.failed = k.run(ctx)
	}
	if k.failed != nil {
		if k.ready { // the id of the last heartbeat may be too old to go on after it
			_ = k.out.ID(k.ids.format(&k.seen))
		}
		_ = k.out.Event(wire.EventEnd, "", k.failed.Problem())
		_ = k.out.Flush() // an error: the client has disconnected
	}
}

// begin sends what there is. After an error no reply was begun.
func (k *keyWatch) begin(w http.ResponseWriter, req *http.Request) error {
	withState, err := k.parse(req)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(req.Context(), k.router.cfg.RequestTimeout)
	defer cancel()
	if withState {
		rows, err := k.openState(ctx)
		if err != nil {
			return err
		}
		defer rows.close()
		k.out = httpio.NewEventStream(w)
		if k.failed = k.sendState(req.Context(), rows); k.failed == nil {
			k.failed = k.reopen(req.Context()) // sending may have taken longer than a request may
		}
		return nil
	}
	if err := k.reopen(ctx); err != nil {
		return err
	}
	k.out = httpio.NewEventStream(w)
	return nil
}

// parse reads the request. withState: the client wants the present rows first.
func (k *keyWatch) parse(req *http.Request) (withState bool, err error) {
	values, err := httpio.ParseQuery(req.URL.RawQuery, "a watch", "key", "prefix", "from", "previous", tokenParameter)
	if err == nil && values.Get(tokenParameter) != "" {
		err = callerOf(req.Context()).mayBeInURL()
	}
	if err != nil {
		return false, err
	}
	k.key, k.prefix = []byte(values.Get("key")), []byte(values.Get("prefix"))
	k.previous = values.Get("previous") == "true"
	from := values.Get("from")
	switch {
	case len(k.key) == 0 && !values.Has("prefix"):
		return false, wire.Invalid("say what to watch: key=... or prefix=... (prefix= for all keys)")
	case len(k.key) > 0 && values.Has("prefix"):
		return false, wire.Invalid("key and prefix exclude each other: give one")
	case max(len(k.key), len(k.prefix)) > wire.MaxKeyBytes:
		return false, wire.Errorf(wire.CodeKeyTooLong, "keys have at most %d bytes", wire.MaxKeyBytes)
	case from != "" && from != "state" && from != "now":
		return false, wire.Invalid("from %s is unknown: use state (the default: first what is there), or now", kv.Quote(from))
	case values.Has("previous") && !k.previous:
		return false, wire.Invalid("previous %s is unknown: use true, or leave it out", kv.Quote(values.Get("previous")))
	}
	if err := callerOf(req.Context()).mayRead(append(k.key, k.prefix...)); err != nil {
		return false, err
	}
	routing := k.router.routing()
	if len(routing.table.Slots) == 0 {
		return false, errNoTable
	}
	k.ids = positionOf{cluster: routing.fingerprint, watch: crc32.ChecksumIEEE(append(k.key, k.prefix...))}
	if len(k.key) > 0 {
		k.ids.watch = ^k.ids.watch
		k.ids.slots.Add(routing.function.Slot(k.key))
	} else {
		k.ids.slots = store.AllSlots()
	}
	k.catchingUp = k.ids.slots
	if id := strings.Join(req.Header[lastEventID], ""); id != "" {
		return false, k.ids.parse(id, &k.seen)
	}
	return from != "now", nil
}

// openState opens the present rows, and sets the position after which changes are missing.
func (k *keyWatch) openState(ctx context.Context) (rows *merge, err error) {
	query := replica.RowsQuery{Prefix: k.prefix, Limit: math.MaxInt, Consistency: wire.Linearizable, WithPosition: true}
	if len(k.key) > 0 {
		query.Prefix, query.Limit = k.key, 1 // of all keys with this prefix it is the first one
	}
	err = k.router.whileSplitting(ctx, func([]uint32) (bool, error) {
		var shards []uint32
		for shard := range k.router.routing().slotsByShard(k.ids.slots) {
			shards = append(shards, shard)
		}
		rows, _, err = k.router.openMerge(ctx, shards, query)
		if err != nil {
			return true, err
		}
		k.seen = store.Position{}
		for _, source := range rows.sources {
			k.seen.Learn(source.position(), k.ids.slots)
		}
		if k.seen.Slots == k.ids.slots {
			return true, nil
		}
		rows.close()
		return false, nil
	})
	return rows, err
}

// sendState sends the rows as events without an id, as nobody can go on in the middle.
func (k *keyWatch) sendState(ctx context.Context, rows *merge) *wire.Error {
	for {
		entry, more, err := rows.next()
		if ended := endedByToken(ctx); err == nil && ended != nil {
			return ended
		}
		if err != nil {
			return wire.AsError(listingError(err))
		}
		if !more {
			return nil
		}
		if len(k.key) > 0 && !bytes.Equal(entry.Key, k.key) {
			continue
		}
		if err := k.out.Event(wire.EventPut, "", wire.KeyEvent{Entry: entry, HasValue: true}); err != nil {
			return wire.AsError(err)
		}
	}
}

// run sends changes until the client disconnects, or returns why the watch can't go on.
func (k *keyWatch) run(ctx context.Context) *wire.Error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(k.router.stopping, cancel)()
	for asked := time.Now(); ; {
		if k.out.Flush() != nil {
			return nil
		}
		news, ok := k.queue.Wait(ctx.Done(), heartbeat)
		if ended := endedByToken(ctx); ended != nil {
			return ended
		}
		if !ok {
			return k.router.drainingError()
		}
		if time.Since(asked) >= replica.BusyPositionInterval {
			asked = time.Now()
			k.tellPositions()
		}
		for i := range news {
			if err := news[i].Err; err != nil {
				if err.Code != wire.CodeWatchSlow {
					err = k.reopen(ctx) // this replica has ended, or another shard has some of the slots
				}
				if err != nil {
					return err
				}
				break // the new queue has all that follows
			}
			if k.tell(&news[i]) != nil {
				return nil
			}
		}
	}
}

// tell sends one piece of news.
func (k *keyWatch) tell(news *replica.WatchNews) error {
	if news.Position != nil {
		k.seen.Learn(news.Position, k.ids.slots)
		if k.catchingUp = k.catchingUp.Without(news.Position.Slots); k.catchingUp != (store.SlotSet{}) {
			return nil
		}
		if !k.ready {
			k.ready, k.wrote = true, time.Now()
			return k.out.Event(wire.EventReady, k.ids.format(&k.seen), struct{}{})
		}
		if time.Since(k.wrote) >= heartbeat {
			k.wrote = time.Now()
			return k.out.ID(k.ids.format(&k.seen))
		}
		return nil
	}
	c := news.Change
	k.wrote = time.Now()
	k.note(c)
	event := wire.KeyEvent{Entry: wire.Entry{Key: c.Key, Value: c.Value, Revision: c.Revision, TTL: c.TTL, ExpiresAt: wire.DeadlineAt(c.Deadline)}, HasValue: c.Kind == wire.EventPut}
	if k.previous && c.PreviousRevision > 0 {
		event.Previous = &wire.Entry{Value: c.PreviousValue, Revision: c.PreviousRevision}
	}
	id := ""
	if k.seen.Slots == k.ids.slots {
		id = k.ids.format(&k.seen)
	}
	return k.out.Event(c.Kind, id, event)
}

// note moves the client's position behind a change.
func (k *keyWatch) note(c *replica.KeyChange) {
	k.seen.Note(c.Slot, store.Revision(c.Revision))
	if c.RestoredRows != nil {
		k.seen.SetRestored(c.Slot, *c.RestoredRows)
	}
}

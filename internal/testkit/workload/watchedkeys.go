package workload

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// The watched keys are in different slots. Each can disappear in only one way, so that the kind of
// an event can be checked.
const (
	watchedPrefix = applicationPrefix + "watched-"
	stayingKey    = watchedPrefix + "f"
	deletedKey    = watchedPrefix + "g"
	expiringKey   = watchedPrefix + "h"
)

func allWatchedKeys() []string { return []string{stayingKey, deletedKey, expiringKey} }

// watchedKeys are a few keys that one client changes sequentially while other clients watch them. A
// watcher must see each change once and in order, and must not stop receiving events.
type watchedKeys struct {
	watching     context.Context // ends when the writer has finished
	stopWatchers context.CancelFunc

	mu           sync.Mutex
	begun        int            // number of writes that were begun
	acknowledged []change       // in the order of their numbers
	watchers     []*watchedView // one for each watcher
}

// change is an acknowledged put or delete. A put has its number as its value.
type change struct {
	number    int
	key, kind string
	revision  uint64
}

// watchedView is what one watcher knows.
type watchedView struct {
	newest map[string]uint64 // highest revision that it has seen, by key

	// The following fields start over after a gap.
	present map[string]uint64 // revisions of the keys that exist
	ready   bool              // the watcher has received the initial state, and now receives changes
	from    int               // the watcher must see all acknowledged changes from this number on
}

func newWatchedKeys(ctx context.Context) *watchedKeys {
	w := &watchedKeys{}
	w.watching, w.stopWatchers = context.WithCancel(context.WithoutCancel(ctx))
	return w
}

func (w *watchedKeys) write(p *application) {
	defer w.stopWatchers()
	for p.next() {
		o := wire.BatchOperation{Op: "put", Key: []byte(allWatchedKeys()[p.random.IntN(3)])}
		switch {
		case string(o.Key) == deletedKey && p.random.IntN(2) == 0:
			o.Op = "delete"
		case string(o.Key) == expiringKey:
			o.TTLMilliseconds = uint64(100 + p.random.IntN(1000))
		}
		w.send(p, o)
	}
	if p.CatchUp > 0 {
		w.awaitWatchers(p)
	}
}

// send sends the write o. It returns the revision of the change, or 0 if no change was
// acknowledged.
func (w *watchedKeys) send(p *application, o wire.BatchOperation) uint64 {
	w.mu.Lock()
	w.begun++
	c := change{number: w.begun, key: string(o.Key), kind: wire.EventDeleted}
	w.mu.Unlock()
	if o.Op == "put" {
		c.kind, o.Value = wire.EventPut, []byte(strconv.Itoa(c.number))
	}
	results, err := sendBatch(context.Background(), p.client, []wire.BatchOperation{o})
	p.check(err)
	if c.revision = results[0].Revision; results[0].Outcome != wire.Applied || c.revision == 0 {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acknowledged = append(w.acknowledged, c)
	return c.revision
}

// awaitWatchers writes each key again, and reports a watcher that does not see these writes within
// CatchUp. It keeps writing while it waits, because a delayed delete could hide a put from a
// watcher that starts over.
func (w *watchedKeys) awaitWatchers(p *application) {
	goal := map[string]uint64{}
	for end := time.Now().Add(p.CatchUp); time.Now().Before(end); time.Sleep(p.Pause) {
		for _, key := range allWatchedKeys() {
			revision := w.send(p, wire.BatchOperation{Op: "put", Key: []byte(key)})
			if goal[key] > 0 || revision == 0 {
				continue
			}
			if goal[key] = revision; len(goal) == len(allWatchedKeys()) {
				end = time.Now().Add(p.CatchUp)
				break
			}
		}
		if len(goal) == len(allWatchedKeys()) && w.behind(goal) == nil {
			return
		}
	}
	if len(goal) == len(allWatchedKeys()) { // otherwise the cluster is down, which other checks report
		if err := w.behind(goal); err != nil {
			p.Broken(WatchProgress.errorf("%s after the last writes: %v", p.CatchUp, err))
		}
	}
}

// behind returns an error if a watcher has not seen these revisions, or later ones.
func (w *watchedKeys) behind(goal map[string]uint64) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, v := range w.watchers {
		for _, key := range slices.Sorted(maps.Keys(goal)) {
			if v.newest[key] < goal[key] {
				return fmt.Errorf("a watcher is silent: it has seen revision %d of %s, and %d was acknowledged",
					v.newest[key], key, goal[key])
			}
		}
	}
	return nil
}

func (w *watchedKeys) addWatcher() *watchedView {
	w.mu.Lock()
	defer w.mu.Unlock()
	v := &watchedView{newest: map[string]uint64{}, present: map[string]uint64{}}
	w.watchers = append(w.watchers, v)
	return v
}

// watchOnOneConnection runs a watcher that keeps its connection for as long as heartbeats arrive.
func (w *watchedKeys) watchOnOneConnection(p *application) {
	cl := p.newClient(p.number, func(c *client.Config) { c.AttemptTimeout = longWatchTimeout })
	defer cl.Close()
	watcher := *p
	watcher.client = cl
	w.watch(&watcher)
}

func (w *watchedKeys) watch(p *application) {
	p.ctx = w.watching
	v, after := w.addWatcher(), ""
	for {
		if after == "" {
			v.present, v.ready = map[string]uint64{}, false
		}
		after = p.follow(watchedPrefix, after, func(event client.Event) bool {
			switch {
			case v.ready && event.Kind == wire.EventReady: // a resumed connection sends EventReady again
				p.succeeded(WatchResumed)
			case v.ready:
				p.succeeded(Watched)
			}
			if err := w.see(v, event); err != nil {
				p.Broken(WatchOrder.errorf("a watcher of %s got %q with revision %d: %v",
					event.Item.Key, event.Kind, event.Item.Revision, err))
			}
			return true
		})
		if !p.next() {
			return
		}
	}
}

// see records an event, and returns an error if the event is wrong.
func (w *watchedKeys) see(v *watchedView, e client.Event) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	key, revision := e.Item.Key, e.Item.Revision
	switch {
	case e.Kind == wire.EventReady:
		if !v.ready {
			v.ready, v.from = true, w.begun+1
		}
		return nil
	case v.ready:
		err = errors.Join(v.follows(e), w.agrees(v, e))
	case revision < v.newest[key]: // an initial state may repeat a known revision, but must not be older
		err = fmt.Errorf("it has seen revision %d before", v.newest[key])
	}
	v.newest[key] = max(v.newest[key], revision)
	if delete(v.present, key); e.Kind == wire.EventPut {
		v.present[key] = revision
	}
	return err
}

// follows checks that the previous revision in an event is the last revision that the watcher saw
// for the key. This also detects missing changes that were never acknowledged to a client:
// expiries, and writes with an unknown outcome.
func (v *watchedView) follows(e client.Event) error {
	key, before := e.Item.Key, uint64(0)
	if e.Previous != nil {
		before = e.Previous.Revision
	}
	switch {
	case e.Item.Revision <= v.newest[key]:
		return fmt.Errorf("it has seen revision %d before", v.newest[key])
	case before != v.present[key]:
		return fmt.Errorf("a change is missing: the key had revision %d, the watcher knows %d (0: absent)",
			before, v.present[key])
	case e.Kind == wire.EventDeleted && key != deletedKey, e.Kind == wire.EventExpired && key != expiringKey:
		return errors.New("the key cannot disappear in this way")
	}
	return nil
}

// agrees compares a change with those that were acknowledged.
func (w *watchedKeys) agrees(v *watchedView, e client.Event) error {
	for _, c := range slices.Backward(w.acknowledged) {
		switch {
		case c.key != e.Item.Key || c.revision > e.Item.Revision:
		case c.number < v.from || c.revision <= v.newest[c.key]:
			return nil
		case c.revision < e.Item.Revision:
			return fmt.Errorf("revision %d (%s) was acknowledged, and is missing", c.revision, c.kind)
		case c.kind != e.Kind || (c.kind == wire.EventPut && string(e.Item.Value) != strconv.Itoa(c.number)):
			return fmt.Errorf("it has the value %q, and this revision was write %d (%s)",
				e.Item.Value, c.number, c.kind)
		}
	}
	return nil
}

// longWatchTimeout is longer than the interval between two heartbeats of a watch. With the usual
// timeout, the Go client gives up earlier and reconnects, which would hide a stream that has
// stopped sending events.
const longWatchTimeout = 11 * time.Second

// follow watches a prefix and passes the events to see, until see returns false or the watch fails.
// The watch resumes from the position after, or begins with the current state if after is "".
// follow returns the position from which the next watch resumes, or "" if the next watch must start
// over.
func (p *application) follow(prefix, after string, see func(client.Event) bool) string {
	for event, err := range p.client.Watch(p.ctx, client.WatchOptions{Prefix: prefix, After: after, Previous: true}) {
		if err != nil {
			p.check(err)
			if errors.Is(err, client.ErrWatchGap) {
				return ""
			}
			break
		}
		if event.Kind == wire.EventStale {
			continue
		}
		if event.ID != "" {
			after = event.ID
		}
		if !see(event) {
			break
		}
	}
	return after
}

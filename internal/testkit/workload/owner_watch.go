package workload

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// ownerWatcher watches keys of a sole writer, and must receive exactly the versions in the model.
// From time to time it closes its connection. It then resumes at a random node, returns to an older
// position, or starts over with different options.
type ownerWatcher struct {
	owner    *owner
	random   *rand.Rand
	ctx      context.Context
	stop     context.CancelFunc
	leavesIn int // the watcher disconnects after one event in leavesIn, on average

	// owner.busy protects these.
	options        client.WatchOptions
	began, resumed time.Time
	state          map[string]*client.Item // the initial state, received before the first EventReady
	early          []client.Event          // the changes received before the first EventReady
	position, old  watchPosition
}

// watchPosition is how far a watcher has come. Before the first EventReady it is zero.
type watchPosition struct {
	id string
	// seen holds, for each key, the indexes of the versions that could be the last one that the
	// watcher has seen. A key that is missing from the map was added to the model later, so the
	// watcher is at its first version.
	seen map[string][]int
}

func (p watchPosition) clone() watchPosition { return watchPosition{p.id, maps.Clone(p.seen)} }

func (p watchPosition) of(k *ownedKey) []int {
	if seen, ok := p.seen[k.name]; ok {
		return seen
	}
	return []int{0}
}

func newOwnerWatcher(o *owner, number int) *ownerWatcher {
	w := &ownerWatcher{owner: o, random: rand.New(rand.NewPCG(o.random.Uint64(), uint64(number)))}
	w.ctx, w.stop = context.WithCancel(context.Background())
	w.leavesIn = oneOf(w.random, 8, 25, 1000)
	return w
}

func (w *ownerWatcher) run() {
	for w.ctx.Err() == nil {
		if w.position.id == "" {
			w.owner.exclusively(w.begin)
		}
		err := w.follow()
		w.owner.check(err)
		w.owner.succeededIf(errors.Is(err, client.ErrWatchGap), WatchGap)
		w.owner.exclusively(func() {
			switch draw := w.random.IntN(5); {
			case draw == 0 || (draw > 2 && w.isNarrow()) || errors.Is(err, client.ErrWatchGap):
				w.position = watchPosition{}
			case draw == 1 && w.old.id != "":
				w.position, w.old = w.old, w.position
			}
		})
		if !w.owner.sleep(oneOf(w.random, time.Millisecond, time.Millisecond, 100*time.Millisecond,
			400*time.Millisecond, 2*time.Second)) {
			// the run is over and the sole writer waits for this watcher, so pause only briefly
			time.Sleep(20 * time.Millisecond)
		}
	}
}

func (w *ownerWatcher) begin() {
	o := w.owner
	w.options = client.WatchOptions{FromNow: w.random.IntN(4) == 0, Previous: w.random.IntN(2) == 0}
	switch name := oneOf(w.random, o.active...).name; w.random.IntN(12) {
	case 0, 1:
		w.options.Key = name[:len(name)-w.random.IntN(3)/2] // sometimes watch a name that is only a prefix of a key
	case 2:
		w.options.Prefix = name[:len(name)-w.random.IntN(2)]
	case 3:
		w.options.AllKeys = true
	default:
		w.options.Prefix = o.prefix
	}
	w.began, w.state, w.early, w.old = time.Now(), map[string]*client.Item{}, nil, watchPosition{}
}

// follow watches on one connection. It returns the error if the watch fails, and nil if the watcher
// disconnects on purpose.
func (w *ownerWatcher) follow() error {
	o, options := w.owner, w.options
	c := o.newClient(w.random.IntN(len(o.Endpoints)), func(c *client.Config) { c.AttemptTimeout = longWatchTimeout })
	defer c.Close()
	options.After, w.resumed = w.position.id, time.Now()
	ctx, leave := context.WithCancel(w.ctx)
	defer leave()
	if w.isNarrow() { // the few watched keys may never change again, so disconnect after a while
		defer time.AfterFunc(1500*time.Millisecond, func() {
			if o.ctx.Err() == nil {
				leave()
			}
		}).Stop()
	}
	for event, err := range c.Watch(ctx, options) {
		if err != nil {
			return err
		}
		if event.Kind == wire.EventStale {
			continue
		}
		if options.AllKeys && event.Kind != wire.EventReady && !strings.HasPrefix(event.Item.Key, o.prefix) {
			continue
		}
		o.exclusively(func() { o.report(w.see(event)) })
		if w.position.id != "" && o.ctx.Err() == nil && w.random.IntN(w.leavesIn) == 0 {
			break
		}
	}
	return nil
}

func (w *ownerWatcher) isNarrow() bool {
	return !w.options.AllKeys && w.options.Prefix != w.owner.prefix
}

func (w *ownerWatcher) watches(key string) bool {
	return strings.HasPrefix(key, w.options.Prefix) && (w.options.Key == "" || key == w.options.Key)
}

func (w *ownerWatcher) knownKeys() []*ownedKey {
	return slices.DeleteFunc(w.owner.keysWith(""), func(k *ownedKey) bool { return k.isUnknown || !w.watches(k.name) })
}

func (w *ownerWatcher) see(e client.Event) error {
	k, isReady := w.owner.keys[e.Item.Key], w.position.id != ""
	switch {
	case e.Kind == wire.EventReady && !isReady:
		return w.seeReady(e.ID)
	case e.Kind == wire.EventReady:
		w.owner.succeeded(WatchResumed)
		w.position.id = e.ID
		return w.checkCaughtUp()
	case k == nil || !w.watches(k.name):
		return WatchEvent.errorf("a watch of %.60q got an event of %.60q", w.options.Key+w.options.Prefix, e.Item.Key)
	case isReady:
		w.position.id = e.ID
		return w.seeChange(k, e)
	case !w.options.FromNow && e.ID != "":
		return WatchState.errorf("%q of %.60q has an id, although the watch is not ready", e.Kind, k.name)
	case w.options.FromNow || e.Kind != wire.EventPut || w.hasHeardOf(k.name):
		w.early = append(w.early, e)
	default:
		w.state[k.name] = &e.Item
	}
	return nil
}

// hasHeardOf reports whether an event of the key has come before the first EventReady.
func (w *ownerWatcher) hasHeardOf(key string) bool {
	return w.state[key] != nil || slices.ContainsFunc(w.early, func(e client.Event) bool { return e.Item.Key == key })
}

// seeReady handles the first EventReady. It checks the initial state, and determines for each key
// the versions at which the watch may have begun.
func (w *ownerWatcher) seeReady(id string) error {
	w.position = watchPosition{id, map[string][]int{}}
	for _, k := range w.knownKeys() {
		item, from := w.state[k.name], k.certainAt(w.began)
		for w.options.FromNow && from > 0 && !k.versions[from].hasEvent {
			from-- // a FromNow watch does not wait for locks, so this version's event may still come
		}
		found := k.matching(from, func(v version) bool {
			return w.options.FromNow || (v.hasContent(item) && k.hasExpiry(v, item))
		})
		if len(found) == 0 {
			return WatchState.errorf("a watch began with %.60q as %s, which was %v",
				k.name, describe(item), k.versions[from:k.current+1])
		}
		w.position.seen[k.name] = found
	}
	for _, e := range w.early {
		if err := w.seeChange(w.owner.keys[e.Item.Key], e); err != nil {
			return err
		}
	}
	w.old = w.position.clone()
	return nil
}

func (w *ownerWatcher) seeChange(k *ownedKey, e client.Event) error {
	if k.isUnknown {
		return nil
	}
	var found []int
	promise, last := WatchOrder, w.position.of(k)
	for _, i := range last {
		if i+1 == len(k.versions) {
			continue
		}
		switch v := k.versions[i+1]; {
		case (v.revision != 0 && v.revision != e.Item.Revision) || e.Item.Revision <= k.versions[i].revision:
		case !w.describes(e, k, i+1):
			promise = WatchEvent
		case time.Now().Before(v.earliest):
			promise = ExpiryNotEarly
		default:
			found = append(found, i+1)
		}
	}
	if len(found) == 0 {
		return promise.errorf(
			"a watcher of %.60q got %q, %s, previously %s; from the last version that it knows, the key had %v",
			k.name, e.Kind, describe(&e.Item), describe(e.Previous),
			k.versions[last[0]:min(last[0]+3, len(k.versions))])
	}
	k.saw(found)
	w.position.seen[k.name] = found
	w.owner.succeeded(ChangeModeled)
	return nil
}

// describes reports whether the fields of an event are those of a version.
func (w *ownerWatcher) describes(e client.Event, k *ownedKey, index int) bool {
	v, previous := k.versions[index], version{}
	if w.options.Previous {
		previous = k.versions[index-1]
	}
	return e.Kind == v.kind && bytes.Equal(e.Item.Value, v.value) && k.hasExpiry(v, &e.Item) &&
		previous.hasContent(e.Previous)
}

// checkCaughtUp checks that the watcher has seen every change from before it resumed. It is called
// when a resumed watch gets EventReady.
func (w *ownerWatcher) checkCaughtUp() error {
	for _, k := range w.knownKeys() {
		for _, v := range k.versions[slices.Max(w.position.of(k))+1:] {
			if v.hasEvent && v.certain.Before(w.resumed) {
				return WatchOrder.errorf("a resumed watch is ready, and has not told that %.60q became %s", k.name, v)
			}
		}
	}
	return nil
}

// behind returns an error unless the watcher has seen the current version of each key.
func (w *ownerWatcher) behind() error {
	if w.position.id == "" {
		return WatchProgress.errorf("a watch does not get ready")
	}
	for _, k := range w.knownKeys() {
		if last := slices.Max(w.position.of(k)); last < k.current {
			return WatchProgress.errorf("a watcher of %.60q has seen %s, but not %s",
				k.name, k.versions[last], k.versions[last+1])
		}
	}
	return nil
}

// pauseWatch either resumes a paused watch, or starts a watch, pauses it, and changes one of its
// keys. The watch covers only a few keys, because with many changes one of them would probably
// cause a gap, and the gap would hide another change that the server has overlooked.
func (o *owner) pauseWatch() {
	if len(o.paused) > o.random.IntN(4) {
		o.paused[0].catchUp()
		o.paused = o.paused[1:]
		return
	}
	keys := o.drawKeys(3)
	k := keys[max(0, slices.IndexFunc(keys, func(k *ownedKey) bool { return k.now().isPresent() }))]
	shorter := client.WatchOptions{Prefix: k.name[:len(k.name)-1]}
	w := &ownerWatcher{owner: o, began: time.Now(), state: map[string]*client.Item{},
		options: oneOf(o.random, shorter, shorter, client.WatchOptions{Prefix: k.name},
			client.WatchOptions{Key: k.name})}
	w.options.Previous = o.random.IntN(2) == 0
	if w.catchUp(); w.position.id == "" {
		return
	}
	o.paused = append(o.paused, w)
	for range oneOf(o.random, 1, 1, 2) {
		o.execute(WriteResult, sendAsCalls, oneOf(o.random, o.drawOperation(k, false), wire.BatchOperation{
			Op:  "delete",
			Key: []byte(k.name),
		}))
	}
	o.active = slices.DeleteFunc(o.active, func(other *ownedKey) bool { return other == k })
}

// catchUp watches until the watch is ready or fails. It runs inside a step, with busy held. A
// resumed watch reconnects after each of its first two events, to check that the ids of these
// events can be resumed from.
func (w *ownerWatcher) catchUp() {
	o, options := w.owner, w.options
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for breaks := 2; breaks >= 0; breaks-- {
		options.After, w.resumed = w.position.id, time.Now()
		for event, err := range oneOf(o.random, o.own, o.client).Watch(ctx, options) {
			if o.check(err); err != nil {
				o.succeededIf(errors.Is(err, client.ErrWatchGap), WatchGap)
				return
			}
			if event.Kind == wire.EventStale {
				continue
			}
			if o.report(w.see(event)); event.Kind == wire.EventReady {
				return
			}
			if options.After != "" && breaks > 0 {
				break
			}
		}
	}
}

package workload

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/wire"
)

// pauseWatch resumes an earlier watch, or begins and leaves one, and then changes one of its keys.
// The watch has few keys: among many changes, one that causes a gap hides one that is overlooked.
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
		options: oneOf(o.random, shorter, shorter, client.WatchOptions{Prefix: k.name}, client.WatchOptions{Key: k.name})}
	w.options.Previous = o.random.IntN(2) == 0
	if w.catchUp(); w.position.id == "" {
		return
	}
	o.paused = append(o.paused, w)
	for range oneOf(o.random, 1, 1, 2) {
		o.execute(WriteResult, sendAsCalls, oneOf(o.random, o.drawOperation(k, false), wire.BatchOperation{Op: "delete", Key: []byte(k.name)}))
	}
	o.active = slices.DeleteFunc(o.active, func(other *ownedKey) bool { return other == k })
}

// catchUp watches until the watch is ready or fails, as part of a step. A resumed watch takes a new
// connection after each of its first events, so that their ids are checked.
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
			if o.report(w.see(event)); event.Kind == wire.EventReady {
				return
			}
			if options.After != "" && breaks > 0 {
				break
			}
		}
	}
}

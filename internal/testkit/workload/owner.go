package workload

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// owner is a client that is the sole writer of all keys with a prefix. It therefore knows the state
// of each key, and can check every field of every reply. It takes random steps that cover all calls
// and options of the API.
type owner struct {
	*application
	style  ownerStyle
	prefix string
	// own is the Go client that is configured by style. application.client begins at a different
	// node.
	own *client.Client

	// busy is a lock that protects the following fields. It is held during a step, and while a
	// watcher checks an event. It is a channel because it is held while time passes, and
	// testing/synctest does not advance time while a goroutine waits for a mutex.
	busy    chan struct{}
	keys    map[string]*ownedKey
	active  []*ownedKey // the keys that steps currently write
	deleted []string    // deleted prefixes; a delayed copy of the request may delete them again
	repeats []repeat
	paused  []*ownerWatcher
	stream  wire.WriteID // id of the last write of sendSequenced
	counter uint64       // makes names and values unique

	writeTime time.Duration // about how long a write takes
	raceTime  time.Duration // about how long a transaction holds its keys
}

// step is one action that a sole writer performs and checks.
type step = func(*owner)

func allSteps() []step {
	return []step{
		(*owner).writeOne, (*owner).readOne, (*owner).callTogether, (*owner).sendBatch, (*owner).sendSequenced,
		(*owner).transact, (*owner).race,
		(*owner).repeatOne, (*owner).deletePrefix, (*owner).list, (*owner).readWeakly, (*owner).backUp,
		(*owner).readByHTTP, (*owner).writeByHTTP, (*owner).pauseWatch,
	}
}

// owners returns a function that creates two sole writers, each with the given number of watchers.
// They mostly take the steps in focus.
func owners(watchers int, focus ...step) func(*sharedState) []program {
	run := func(p *application) {
		o := &owner{
			application: p,
			style:       drawStyle(p.random),
			prefix:      fmt.Sprintf("%sown%d/", applicationPrefix, p.number),
			busy:        make(chan struct{}, 1),
			keys:        map[string]*ownedKey{},
		}
		p.Pause, p.Tick = p.Pause/3, 0 // a sole writer's steps are cheap, and do not compete with other clients
		o.own = p.newClient(p.number+1, o.style.configure)
		defer o.own.Close()
		steps := append(slices.Repeat(focus, 8/len(focus)), (*owner).writeOne, (*owner).readBounded, (*owner).readOne)
		for range 4 {
			steps = append(steps, oneOf(p.random, allSteps()...))
		}
		o.run(steps, watchers)
	}
	if watchers > 0 {
		return always(run, run, (*application).expireInTime)
	}
	return always(run, run)
}

func (o *owner) run(steps []step, watcherCount int) {
	o.replaceKeys()
	o.readOne() // load the slot table now, because concurrent first calls would wait for it at a mutex (see busy)
	var watchers []*ownerWatcher
	var watching sync.WaitGroup
	defer watching.Wait()
	for i := range watcherCount {
		w := newOwnerWatcher(o, i)
		defer w.stop()
		watchers = append(watchers, w)
		watching.Go(w.run)
	}
	for o.next() {
		o.exclusively(func() {
			oneOf(o.random, steps...)(o)
			o.replaceKeys()
		})
	}
	o.exclusively(o.repeatSome)
	// The sole writer has stopped writing, so its keys now expire only if the leader proposes
	// entries on its own.
	o.eventually(func() (err error) {
		o.exclusively(func() { err = o.unfinished(watchers) })
		return err
	})
}

func (o *owner) exclusively(do func()) {
	o.busy <- struct{}{}
	defer func() { <-o.busy }()
	do()
}

// unfinished reads all keys. It returns an error if a key with a short time to live has not expired
// yet, or if a watcher is behind.
func (o *owner) unfinished(watchers []*ownerWatcher) error {
	if err := o.checkListing(client.ListOptions{Prefix: o.prefix, Consistency: wire.Linearizable}); err != nil {
		return ListingExact.errorf("no listing succeeds: %v", err)
	}
	for _, k := range o.keysWith(o.prefix) {
		if v := k.now(); !k.isUnknown && v.ttl > 0 && v.ttl <= longestShortTTL {
			return ExpiryProgress.errorf("%.60q is still there %s after it became %s", k.name, time.Since(v.certain), v)
		}
	}
	for _, w := range watchers {
		if err := w.behind(); err != nil {
			return err
		}
	}
	return nil
}

// keysWith returns the keys with a prefix, in order.
func (o *owner) keysWith(prefix string) (keys []*ownedKey) {
	for _, name := range slices.Sorted(maps.Keys(o.keys)) {
		if strings.HasPrefix(name, prefix) {
			keys = append(keys, o.keys[name])
		}
	}
	return keys
}

// replaceKeys replaces the active keys that a delayed request may still change by new keys.
// Sometimes it also retires a key for no other reason, because a wrong state is only noticed if no
// later write overwrites it.
func (o *owner) replaceKeys() {
	isDeleted := func(name string) bool {
		return slices.ContainsFunc(o.deleted, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	}
	o.active = slices.DeleteFunc(o.active, func(k *ownedKey) bool {
		return k.isUnknown || isDeleted(k.name) || o.random.IntN(10*o.style.keys) == 0
	})
	for len(o.active) < o.style.keys {
		if name := o.drawName(); o.keys[name] == nil && !isDeleted(name) && len(name) <= wire.MaxKeyBytes {
			o.keys[name] = &ownedKey{
				name:       name,
				clockError: o.ClockError,
				versions:   []version{{kind: wire.EventDeleted}},
			}
			o.active = append(o.active, o.keys[name])
		}
	}
}

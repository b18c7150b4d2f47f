package routertest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// watcher runs one watch after the other, until it is stopped.
type watcher struct {
	plan watcherPlan
	stop func() // returns when the watcher has ended

	mu      sync.Mutex
	watches []*watch
	latest  map[string]uint64 // the last revision of each key
}

// watch has the events from the start of a watch until its end, over any number of connections.
type watch struct {
	options client.WatchOptions
	began   instant
	events  []event
	gap     instant // when the watch ended with a gap, or 0
}

type event struct {
	client.Event
	opened, received instant // opened is when the call of Watch began
}

func (r *run) startWatcher(plan watcherPlan) *watcher {
	ctx, cancel := context.WithCancel(r.ctx)
	var group sync.WaitGroup
	w := &watcher{plan: plan, latest: map[string]uint64{}}
	w.stop = func() {
		cancel()
		group.Wait()
	}
	group.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			r.watchOnce(ctx, w, plan.Sessions[i%len(plan.Sessions)])
		}
	})
	return w
}

// watchOnce resumes the watcher's watch, or starts a new watch after a gap.
func (r *run) watchOnce(ctx context.Context, w *watcher, s session) {
	select {
	case <-time.After(s.Pause):
	case <-ctx.Done():
		return
	}
	opened := r.now()
	if len(w.watches) == 0 || s.StartsOver || w.watches[len(w.watches)-1].gap != 0 {
		w.watches = append(w.watches, &watch{options: w.plan.Options, began: opened})
	}
	current := w.watches[len(w.watches)-1]
	options := w.plan.Options
	options.After = current.lastID()
	for e, err := range r.retrying[s.Server].Watch(ctx, options) {
		switch {
		case errors.Is(err, client.ErrWatchGap):
			current.gap = r.now()
			r.coverage.add("refusal "+string(wire.CodeWatchGap), 1)
		case err != nil && ctx.Err() == nil:
			r.fail(fmt.Errorf("the watch %+v has failed: %w", options, err))
		case err == nil && e.Kind != wire.EventStale:
			current.events = append(current.events, event{e, opened, r.now()})
			w.mu.Lock()
			w.latest[e.Item.Key] = e.Item.Revision
			w.mu.Unlock()
			if s.Events--; s.Events <= 0 && e.ID != "" && !r.isFinishing.Load() {
				return
			}
		}
	}
}

func (w *watch) lastID() string {
	if len(w.events) == 0 {
		return ""
	}
	return w.events[len(w.events)-1].ID
}

func watches(o client.WatchOptions, key string) bool {
	return key == o.Key || (o.Key == "" && strings.HasPrefix(key, o.Prefix))
}

// isReady reports whether a watcher of keys that do not exist yet has got its first event.
func (w *watcher) isReady() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.latest) > 0
}

// hasSeen reports whether the watcher has got these writes, as far as it watches their keys.
func (w *watcher) hasSeen(keys []string, writes []result) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, key := range keys {
		if watches(w.plan.Options, key) && w.latest[key] < writes[i].revision {
			return false
		}
	}
	return true
}

func versionOf(e client.Event) version {
	v := version{kind: e.Kind, value: string(e.Item.Value), revision: e.Item.Revision}
	if v.deadline = instantOf(e.Item.ExpiresAt); v.deadline == 0 {
		v.ttl = e.Item.ExpiresIn
	}
	return v
}

// newModel returns a model with the versions that the witness has recorded.
func newModel(keys []string, witness *watch) (*model, error) {
	m := &model{keys: keys, versions: several(len(keys), func() []version { return []version{{}} })}
	for _, e := range witness.events {
		key := slices.Index(keys, e.Item.Key)
		if key < 0 {
			continue // stepsOfWatch checks such events
		}
		v, last := versionOf(e.Event), m.versions[key][len(m.versions[key])-1]
		v.seen = e.received
		if v.revision <= last.revision || (!v.exists() && !last.exists()) {
			return nil, fmt.Errorf("the witness got for %q first (%v), and then (%v)", e.Item.Key, last, v)
		}
		m.versions[key] = append(m.versions[key], v)
	}
	return m, nil
}

// watchCheck compares the events of one watch with the versions of the keys.
type watchCheck struct {
	*model
	*watch
	position map[int]int // for each key, the version of its last event
	first    map[int]int // for each key, the version of its first event
	isRow    map[int]bool
	steps    []*step
}

// stepsOfWatch checks that a watch has delivered consecutive versions of each of its keys. It
// returns steps that check where the watch began, and why it ended.
func (m *model) stepsOfWatch(w *watch) ([]*step, error) {
	c := &watchCheck{model: m, watch: w, position: map[int]int{}, first: map[int]int{}, isRow: map[int]bool{}}
	var started instant // when the first id arrived
	for _, e := range w.events {
		if started == 0 && e.ID != "" {
			started = e.received
		}
		if e.Kind == wire.EventReady {
			if err := c.checkCurrent(e); err != nil {
				return nil, err
			}
		} else if err := c.follow(e, started == 0); err != nil {
			return nil, fmt.Errorf("the watch %+v got (%v) for %q at %v: %w",
				w.options, versionOf(e.Event), e.Item.Key, e.received, err)
		}
	}
	if started == 0 {
		return nil, nil
	}
	for key, name := range m.keys {
		if watches(w.options, name) {
			c.expectStart(key, started)
		}
	}
	if w.gap != 0 {
		c.expectMissedChange()
	}
	return c.steps, nil
}

// follow checks one change. mayBeRow says that the event may show a row that already existed.
func (c *watchCheck) follow(e event, mayBeRow bool) error {
	key := slices.Index(c.keys, e.Item.Key)
	if key < 0 || !watches(c.options, e.Item.Key) {
		return errors.New("the key is not watched")
	}
	got, versions := versionOf(e.Event), c.versions[key]
	at := slices.IndexFunc(versions, func(v version) bool { return v.revision == got.revision })
	if at <= 0 {
		return errors.New("the key never had this revision")
	}
	last, isFollowed := c.position[key]
	isRow := mayBeRow && !isFollowed
	want, before := versions[at], versions[at-1]
	switch {
	case got.kind != want.kind || got.value != want.value || got.deadline != want.deadline ||
		(got.ttl == 0) != (want.ttl == 0):
		return fmt.Errorf("the change was (%v)", want)
	case isFollowed && at != last+1:
		return fmt.Errorf("that is version %d, but the previous event had version %d: %v", at, last, versions[last])
	case e.Previous == nil && c.options.Previous && before.exists() && !isRow:
		return fmt.Errorf("the previous value is missing, which was (%v)", before)
	case e.Previous != nil && c.options.Previous &&
		(!before.exists() || string(e.Previous.Value) != before.value || e.Previous.Revision != before.revision):
		return fmt.Errorf("the previous value is given as %v, but was (%v)", e.Previous, before)
	}
	if !isFollowed {
		c.first[key], c.isRow[key] = at, isRow
	}
	c.position[key] = at
	return nil
}

func (c *watchCheck) expect(began, ended instant, keys keySet, what string, holds func(*state) bool) {
	describe := func() string { return fmt.Sprintf("the watch %+v %s", c.options, what) }
	c.steps = append(c.steps, read(began, ended, keys, describe, holds))
}

// checkCurrent requires that a watch that is ready has all changes that the witness had before the
// watch was opened.
func (c *watchCheck) checkCurrent(ready event) error {
	for key, at := range c.position {
		if later := c.versions[key][at+1:]; len(later) > 0 && later[0].seen < ready.opened {
			return fmt.Errorf("the watch %+v was opened at %v, and is ready without this change of %q: %v",
				c.options, ready.opened, c.keys[key], later[0])
		}
	}
	return nil
}

// expectStart requires that the first event of a key follows from the state at the watch's start.
func (c *watchCheck) expectStart(key int, started instant) {
	first, hasEvent := c.first[key]
	what := fmt.Sprintf("begins with version %d of key %d, where 0 means no event", first, key)
	c.expect(c.began, started, keySetOf(key), what, func(s *state) bool {
		at, exists := s[key].version, c.current(s, key).exists()
		switch {
		case c.options.FromNow:
			return at >= first-1
		case !hasEvent:
			return !exists
		case exists:
			return c.isRow[key] && at == first
		}
		return at == first-1
	})
}

// expectMissedChange requires that a gap is reported only if a watched key has changed.
func (c *watchCheck) expectMissedChange() {
	var keys keySet
	for key, name := range c.keys {
		if watches(c.options, name) {
			keys |= keySetOf(key)
		}
	}
	c.expect(c.gap, c.gap, keys, "reports a gap, so it must have missed a change", func(s *state) bool {
		for key := range keys.all {
			if s[key].version > c.position[key] {
				return true
			}
		}
		return false
	})
}

// checkGap returns an error unless the replicas can have lost the changes that a watch needed. A
// replica loses changes if a probe fills its history, or if it restores a snapshot.
func (r *run) checkGap(w *watch) error {
	mayRestore := (r.has(snapshot) || r.has(split)) && (r.has(restart) || r.has(cut) || r.has(reset) || r.has(delay))
	hasProbe := slices.ContainsFunc(r.Bursts, func(b burst) bool { return b.Probe != nil })
	lostConnection := w.lastID() == "" && len(w.events) > 0 // the client cannot resume before "ready"
	if w.gap == 0 || mayRestore || hasProbe || lostConnection {
		return nil
	}
	return fmt.Errorf("the watch %+v reports a gap at %v, although the replicas have all changes", w.options, w.gap)
}

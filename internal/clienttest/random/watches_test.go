package random

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// watcher is an application that watches keys, and checks each event against the change log.
type watcher struct {
	plan    watchPlan
	app     *application
	changes *changeLog

	mu        sync.Mutex
	began     time.Duration
	ready     time.Duration  // when the first EventReady came; 0: not yet
	positions map[string]int // the position of each key's last event in the key's history
	isStale   bool
	hasEnded  bool
}

// run watches until ctx ends or the client is closed.
func (w *watcher) run(ctx context.Context, r *report) {
	options := w.plan.Options
	for {
		if options.After == "" || w.plan.StartsAnew {
			options.After = ""
			w.reset()
		}
		var err error
		options.After, err = w.follow(ctx, options, r)
		// Only a watch that has never been ready has no position to resume from.
		if err == nil || (errors.Is(err, client.ErrWatchGap) && w.ready == 0) {
			continue
		}
		if ctx.Err() == nil && !w.app.mayEndWatch(err) {
			r.add("at %v, the watch %+v of %s has failed: %v", now(), w.plan, w.app.name, err)
		}
		w.mu.Lock()
		w.hasEnded = true
		w.mu.Unlock()
		return
	}
}

// mayEndWatch reports whether a watch of the client may end with an error instead of resuming.
func (app *application) mayEndWatch(err error) bool {
	limit := app.settings.Retry.MaxAttempts
	return (app.isClosing.Load() && asError(err).Operation != "") || errors.Is(err, client.ErrStorageFull) ||
		(limit != 0 && asError(err).Attempts == limit)
}

func (w *watcher) reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.began, w.ready, w.positions = now(), 0, map[string]int{}
}

// follow makes one call of Watch. Unless the call fails, it returns the id to resume after.
func (w *watcher) follow(ctx context.Context, options client.WatchOptions, r *report) (string, error) {
	count, hasReportedOutage := 0, false
	for event, err := range w.app.Watch(ctx, options) {
		if err != nil {
			return "", err
		}
		if event.Kind == wire.EventStale && hasReportedOutage {
			return "", errors.New("an outage was reported twice")
		}
		hasReportedOutage = event.Kind == wire.EventStale || (hasReportedOutage && event.Kind != wire.EventReady)
		history := w.awaitLog(event)
		if err := w.take(event, history); err != nil {
			return "", fmt.Errorf("%w: the event is %s %.100v, and the key's changes are %v",
				err, event.Kind, event.Item, history)
		}
		r.count("watch events")
		pause(w.plan.Pause)
		if w.ready != 0 && event.Kind != wire.EventReady {
			count++
		}
		if count > 0 && count == w.plan.ResumeEvery {
			return event.ID, nil
		}
	}
	return "", errors.New("the watch has ended without an error")
}

// awaitLog returns the history of an event's key, once the change log has had time to get the
// event.
func (w *watcher) awaitLog(event client.Event) []change {
	if event.Item.Key != "" && w.changes.latest(event.Item.Key).revision < event.Item.Revision {
		pause(logDelay)
	}
	return w.changes.of(event.Item.Key)
}

func (w *watcher) take(event client.Event, history []change) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if event.Kind == wire.EventReady || event.Kind == wire.EventStale {
		if w.isStale = event.Kind == wire.EventStale; !w.isStale && w.ready == 0 {
			w.ready = now()
		}
		return nil
	}
	key, position := event.Item.Key, positionOf(history, event.Item.Revision)
	if position < 0 || !w.selects(key) {
		return errors.New("no watched key had this change")
	}
	expected, before := history[position], history[position-1]
	hasTTL := event.Item.ExpiresIn > 0 && event.Item.ExpiresAt.IsZero()
	if event.Kind != expected.kind || string(event.Item.Value) != expected.value || hasTTL != expected.hasTTL ||
		!event.Item.ExpiresAt.Equal(expected.deadline) {
		return errors.New("the event differs from the change")
	}
	isExistingKey := w.ready == 0 && w.positions[key] == 0 && !w.plan.Options.FromNow
	if isExistingKey && !wasCurrent(history, position, w.began, now()) {
		return errors.New("an existing key is outdated")
	}
	if !isExistingKey && !w.isAt(key, history, position-1) {
		return fmt.Errorf("a change is missed or repeated after %v", history[w.positions[key]])
	}
	w.positions[key] = position
	previous := orZero(event.Previous)
	if !w.plan.Options.Previous || !before.isPresent() {
		before = change{}
	}
	if !isExistingKey && (previous.Revision != before.revision || string(previous.Value) != before.value) {
		return fmt.Errorf("the previous value is %.100v", previous)
	}
	return nil
}

func (w *watcher) selects(key string) bool {
	return key == w.plan.Options.Key || (w.plan.Options.Key == "" && strings.HasPrefix(key, w.plan.Options.Prefix))
}

// isAt reports whether the watcher has got all events of a key up to a position, and no later
// event.
func (w *watcher) isAt(key string, history []change, position int) bool {
	if last, found := w.positions[key]; found {
		return last == position
	}
	until := w.ready
	if until == 0 {
		until = now()
	}
	return wasCurrent(history, position, w.began, until) && (w.plan.Options.FromNow || !history[position].isPresent())
}

// checkCurrent returns an error unless the watcher has ended, or is ready and has all changes.
func (w *watcher) checkCurrent() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.hasEnded {
		return nil
	}
	if w.ready == 0 || w.isStale {
		return fmt.Errorf("the watch %+v of %s is not ready", w.plan, w.app.name)
	}
	for _, key := range allKeys {
		if history := w.changes.of(key); w.selects(key) && !w.isAt(key, history, len(history)-1) {
			return fmt.Errorf("the watch %+v of %s, ready at %v, has seen %q only up to position %d of %v",
				w.plan, w.app.name, w.ready, key, w.positions[key], history)
		}
	}
	return nil
}

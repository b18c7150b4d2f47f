package workload

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// setState maps each key to its last event. A listing of the set is represented by put events.
type setState map[string]setEvent

func (s setState) has(key string) bool { return s[key].kind == wire.EventPut }

// wrong returns the violations that no later event can correct: the first violation in the final
// read, and the first violation of each watcher. All writes must have ended.
func (h *setHistory) wrong(final setState) (violations []error) {
	keys := slices.Sorted(maps.Keys(h.elements))
	if err := h.checkFinal(keys, final); err != nil {
		violations = append(violations, fmt.Errorf("the final read: %w", err))
	}
	for _, w := range h.watchers {
		for _, v := range w.views {
			if err := h.checkView(keys, v); err != nil {
				violations = append(violations, fmt.Errorf("%s: %w", w.name, err))
				break
			}
		}
	}
	return violations
}

func (h *setHistory) checkFinal(keys []string, final setState) error {
	for _, key := range slices.Sorted(maps.Keys(final)) {
		if err := h.happened(final[key]); err != nil {
			return fmt.Errorf("it has %s: %w", key, err)
		}
	}
	return h.checkState(keys, final, h.clock+1, h.clock+1)
}

func (h *setHistory) checkView(keys []string, v *setView) error {
	seen := setState{}
	if err := h.replay(seen, v.state); err != nil || v.ready == 0 {
		return err
	}
	if err := h.checkState(keys, seen, v.began, v.ready); err != nil {
		return fmt.Errorf("the state at its beginning: %w", err)
	}
	return h.replay(seen, v.changes)
}

// checkState checks a state that was read between two moments.
func (h *setHistory) checkState(keys []string, state setState, from, to moment) error {
	for _, key := range keys {
		e := h.elements[key]
		mayBeDeleted := e.delete.mayBeApplied() && e.delete.began.before(to)
		switch {
		case e.add.acknowledgedBefore(from) && !mayBeDeleted && !state.has(key):
			return fmt.Errorf("the acknowledged add of %s is lost", key)
		case e.delete.acknowledgedBefore(from) && state.has(key):
			return fmt.Errorf("the acknowledged delete of %s is lost", key)
		}
	}
	return nil
}

// replay applies events to a state. A key may have one put, and after it one delete.
func (h *setHistory) replay(state setState, events []setEvent) error {
	for _, e := range events {
		last, seen := state[e.key]
		err := h.happened(e)
		switch {
		case err != nil:
		case seen && e.kind == last.kind:
			err = fmt.Errorf("it has seen that before, with revision %d", last.revision)
		case seen && (e.kind == wire.EventPut || e.revision <= last.revision):
			err = fmt.Errorf("that is out of order after %q with revision %d", last.kind, last.revision)
		case !seen && e.kind == wire.EventDeleted:
			err = errors.New("it has missed the add")
		}
		if err != nil {
			return fmt.Errorf("it got %q of %s with revision %d: %w", e.kind, e.key, e.revision, err)
		}
		state[e.key] = e
	}
	return nil
}

// happened returns an error if no write can have caused the event.
func (h *setHistory) happened(event setEvent) error {
	e := h.elements[event.key]
	switch {
	case e == nil:
		return errors.New("nobody has added it")
	case !e.add.mayBeApplied():
		return errors.New("its add was reported as not applied")
	case event.kind == wire.EventDeleted && e.delete.mayBeApplied():
		return nil
	case event.kind != wire.EventPut:
		return errors.New("no write can have removed it")
	case event.wrongValue:
		return errors.New("it has a value that nobody has written")
	case e.revision != 0 && event.revision != e.revision:
		return fmt.Errorf("its add was acknowledged with revision %d", e.revision)
	}
	return nil
}

// behind returns an error for each watcher that has not yet caught up with the final read.
func (h *setHistory) behind(final setState) (missing []error) {
	keys := slices.Sorted(maps.Keys(h.elements))
	for _, w := range h.watchers {
		if err := h.checkEnd(keys, w, final); err != nil {
			missing = append(missing, fmt.Errorf("%s: at the end %w", w.name, err))
		}
	}
	return missing
}

func (h *setHistory) checkEnd(keys []string, w *setWatcher, final setState) error {
	if len(w.views) == 0 || w.views[len(w.views)-1].ready == 0 {
		return errors.New("it has not got the present state")
	}
	v, seen := w.views[len(w.views)-1], setState{}
	for _, e := range slices.Concat(v.state, v.changes) {
		seen[e.key] = e
	}
	for _, key := range keys {
		add := h.elements[key].add
		_, known := seen[key]
		switch {
		case final.has(key) && seen[key] != final[key]:
			return fmt.Errorf("it does not have %s with revision %d, as the final read does", key, final[key].revision)
		case seen.has(key) && !final.has(key):
			return fmt.Errorf("it has %s, and the final read does not", key)
		case !known && add.outcome == wire.Applied && v.ready.before(add.began):
			return fmt.Errorf("it has missed both the add and the delete of %s", key)
		}
	}
	return nil
}

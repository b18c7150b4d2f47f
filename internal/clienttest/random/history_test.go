package random

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kvorum/kvorum/client"
)

// observation is the state in which a call has found or left a key.
type observation struct {
	revision uint64  // 0 if the key is absent
	value    *string // nil if the call does not tell
	isWrite  bool
	call     *call
}

func (o observation) matches(c change) bool {
	if o.revision == 0 {
		return !c.isPresent()
	}
	return c.isPresent() && c.revision == o.revision && (o.value == nil || *o.value == c.value)
}

func (o observation) String() string {
	return fmt.Sprintf("\n\t%s call of %s from %v to %v: write %t, revision %d",
		o.call.plan.Kind, o.call.app.name, o.call.began, o.call.ended, o.isWrite, o.revision)
}

// checkHistory checks the listings, and that the calls on each key are linearizable.
func (w *world) checkHistory() {
	observations := map[string][]observation{}
	for _, o := range w.ledger.operations {
		switch {
		case o.key == "" || o.earlier != nil: // an earlier call may have applied the write
		case !o.isWrite && (o.err == nil || errors.Is(o.err, client.ErrNotFound)):
			read := observation{revision: o.answer.revision, value: &o.answer.value, call: o.call}
			observations[o.key] = append(observations[o.key], read)
		case o.err == nil && !strings.HasPrefix(o.signature, "delete"):
			write := observation{revision: o.answer.revision, isWrite: true, call: o.call}
			observations[o.key] = append(observations[o.key], write)
		}
	}
	for _, l := range w.ledger.listings {
		if err := errors.Join(l.observe(observations), checkEnd(l.call)); err != nil {
			w.report.add("%v: the listing %+v of %s from %v to %v yielded %.60v and the error %v",
				err, l.call.plan.List, l.call.app.name, l.call.began, l.call.ended, l.items, l.call.err)
		}
	}
	for _, key := range allKeys {
		if history := w.changes.of(key); !isLinearizable(history, observations[key]) {
			w.report.add("the calls on %q are not linearizable; the key's changes are %v, and the calls saw %v",
				key, history, observations[key])
		}
	}
}

// observe adds what a listing says about each key: a key that the listing has passed was absent.
func (l *listing) observe(observations map[string][]observation) error {
	options, items := l.call.plan.List, l.items
	if (options.Limit > 0 && len(items) > options.Limit) || (options.Snapshot && l.call.err != nil && len(items) > 0) {
		return errors.New("a listing has too many items")
	}
	if l.call.err != nil && l.call.mustSucceed() && !asError(l.call.err).Code.IsTemporary() {
		return errors.New("a listing has failed after the faults had ended")
	}
	isWhole := l.call.err == nil && (options.Limit == 0 || len(items) < options.Limit)
	for _, key := range selectedKeys(options) {
		seen := observation{call: l.call}
		if len(items) == 0 && !isWhole {
			break
		}
		if len(items) > 0 && items[0].Key == key {
			seen.revision = items[0].Revision
			if !options.KeysOnly {
				seen.value = new(string(items[0].Value))
			}
			items = items[1:]
		}
		observations[key] = append(observations[key], seen)
	}
	if len(items) > 0 {
		return fmt.Errorf("the key %q is repeated, out of order or out of range", items[0].Key)
	}
	return nil
}

// selectedKeys returns the keys that a listing may have, in its order.
func selectedKeys(options client.ListOptions) []string {
	keys := slices.DeleteFunc(slices.Sorted(slices.Values(allKeys)), func(key string) bool {
		return !strings.HasPrefix(key, options.Prefix) || key < options.Start ||
			(options.End != "" && key >= options.End)
	})
	if options.Reverse {
		slices.Reverse(keys)
	}
	return keys
}

// isLinearizable checks the observations of one key. Each change must take place during the call
// that has acknowledged it, or else at any time before the change log had it.
//
// The order of the changes is known, so no search is needed. With the long calls of this test, the
// search of porcupine would be exponential. Instead each change begins at its earliest time, and is
// postponed as far as the reads demand. The history is linearizable if no change is then too late.
func isLinearizable(history []change, observations []observation) bool {
	times, latest := make([]time.Duration, len(history)), make([]time.Duration, len(history))
	for position, c := range history {
		latest[position] = c.seen
	}
	var reads []observation
	for _, o := range observations {
		switch position := positionOf(history, o.revision); {
		case !o.isWrite:
			reads = append(reads, o)
		case position < 0 || times[position] != 0:
			return false // no change has this revision, or two calls claim the same change
		default:
			times[position], latest[position] = o.call.began, o.call.ended
		}
	}
	for isPostponed := true; isPostponed; {
		for position := 1; position < len(times); position++ {
			if times[position] = max(times[position], times[position-1]); times[position] > latest[position] {
				return false
			}
		}
		isPostponed = false
		for _, read := range reads {
			next := read.lastMatch(history, times) + 1
			if next == 0 {
				return false
			}
			if next < len(times) && times[next] < read.call.began {
				times[next], isPostponed = read.call.began, true
			}
		}
	}
	return true
}

// lastMatch returns the position of the last state that a read can have seen, or -1.
func (o observation) lastMatch(history []change, times []time.Duration) int {
	for position, c := range slices.Backward(history) {
		if times[position] <= o.call.ended && o.matches(c) {
			return position
		}
	}
	return -1
}

// wasCurrent reports whether a state of a key may have been current at some time in an interval.
func wasCurrent(history []change, position int, from, until time.Duration) bool {
	return history[position].seen <= until+logDelay && (position+1 == len(history) || history[position+1].seen >= from)
}

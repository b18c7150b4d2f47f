package workload

import (
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

func TestWrongEventsOfAWatchAreNoticed(t *testing.T) {
	event := func(kind, key, value string, before, revision uint64) client.Event {
		e := client.Event{Kind: kind, Item: client.Item{Key: key, Value: []byte(value), Revision: revision}}
		if before > 0 {
			e.Previous = &client.Item{Revision: before}
		}
		return e
	}
	put1 := event(wire.EventPut, deletedKey, "1", 0, 1)
	delete2 := event(wire.EventDeleted, deletedKey, "", 1, 2)
	put3 := event(wire.EventPut, deletedKey, "3", 0, 3)
	lives := event(wire.EventPut, expiringKey, "4", 0, 1)
	expires := event(wire.EventExpired, expiringKey, "", 1, 2)
	again := event(wire.EventPut, expiringKey, "5", 0, 3)
	for name, c := range map[string]struct {
		events []client.Event
		want   string // in the error of the last event; "": there is none
	}{
		"all changes":            {[]client.Event{put1, lives, delete2, expires, put3, again}, ""},
		"a change twice":         {[]client.Event{put1, put1}, "seen revision 1 before"},
		"no delete":              {[]client.Event{put1, put3}, "a change is missing"},
		"no expiry":              {[]client.Event{lives, again}, "a change is missing"},
		"neither put nor delete": {[]client.Event{put3}, "revision 2 (deleted) was acknowledged"},
		"another value":          {[]client.Event{event(wire.EventPut, deletedKey, "7", 0, 1)}, "was write 1"},
		"an expiry shown as delete": {
			[]client.Event{lives, event(wire.EventDeleted, expiringKey, "", 1, 2)}, "cannot disappear",
		},
	} {
		w := newWatchedKeys(t.Context())
		v := w.addWatcher()
		err := w.see(v, client.Event{Kind: wire.EventReady})
		w.acknowledged = []change{
			{1, deletedKey, wire.EventPut, 1},
			{2, deletedKey, wire.EventDeleted, 2},
			{3, deletedKey, wire.EventPut, 3},
		}
		for _, e := range c.events {
			if err != nil {
				t.Errorf("%s: before the last event: %v", name, err)
			}
			err = w.see(v, e)
		}
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestSilentWatcherIsNoticed(t *testing.T) {
	w := newWatchedKeys(t.Context())
	goal := map[string]uint64{stayingKey: 5}
	for _, v := range []*watchedView{w.addWatcher(), w.addWatcher()} {
		if w.behind(goal) == nil {
			t.Error("a watcher has seen nothing, and is not behind")
		}
		err := w.see(v, client.Event{Kind: wire.EventPut, Item: client.Item{Key: stayingKey, Revision: 5}})
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.behind(goal); err != nil {
		t.Error(err)
	}
}

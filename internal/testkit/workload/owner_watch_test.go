package workload

import (
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// A transaction may be acknowledged before a shard has applied its write (seed 21897).
func TestOnlyAWatchFromNowMayGetALateEvent(t *testing.T) {
	for _, c := range []struct{ fromNow, hasEvent, mayCome bool }{
		{true, false, true},
		{true, true, false},
		{false, false, false},
	} {
		k := &ownedKey{name: "k", versions: []version{{kind: wire.EventDeleted}}}
		k.add(version{kind: wire.EventPut, hasEvent: c.hasEvent})
		w := &ownerWatcher{
			owner: &owner{keys: map[string]*ownedKey{"k": k}}, options: client.WatchOptions{FromNow: c.fromNow},
			began: time.Now().Add(time.Second), state: map[string]*client.Item{"k": {Revision: 1}},
		}
		if err := w.seeReady("id"); err != nil || slices.Contains(w.position.of(k), 0) != c.mayCome {
			t.Errorf("%+v: the watcher begins at one of the versions %v (%v)", c, w.position.of(k), err)
		}
	}
}

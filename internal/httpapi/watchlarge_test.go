package httpapi_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// The keys of a large watch take more memory than a short history, a queue or a connection holds.
const (
	largeWatchKeys  = 1500
	largeWatchValue = 4 << 10
)

func largeWatchKey(number int) string { return fmt.Sprintf("large:%04d", number) }

func (c *cluster) putLargeWatchKeys(t *testing.T) {
	rows := map[string]string{}
	for i := range largeWatchKeys {
		if rows[largeWatchKey(i)] = strings.Repeat("v", largeWatchValue); len(rows) == 100 {
			c.putAll(t, rows)
			clear(rows)
		}
	}
}

// watchedCopy holds the revision of each key, as a watch with previous values has reported it.
type watchedCopy map[string]uint64

// apply fails the test unless the event continues exactly where the copy is. An existing key is
// like a change of an absent key, so a missing or repeated change or row is noticed.
func (c watchedCopy) apply(t *testing.T, e client.Event) {
	t.Helper()
	var previous uint64
	if e.Previous != nil {
		previous = e.Previous.Revision
	}
	if previous != c[e.Item.Key] {
		t.Fatalf("%s %s@%d follows revision %d, but the copy has revision %d",
			e.Kind, e.Item.Key, e.Item.Revision, previous, c[e.Item.Key])
	}
	if c[e.Item.Key] = e.Item.Revision; e.Kind != wire.EventPut {
		delete(c, e.Item.Key)
	}
}

// follow applies one event in each interval until it has applied the event of the given kind and
// key.
func (c watchedCopy) follow(w *watched, interval time.Duration, kind, key string) {
	w.t.Helper()
	for {
		e := w.event()
		if c.apply(w.t, e); e.Kind == kind && e.Item.Key == key {
			return
		}
		if kind == wire.EventReady && e.ID != "" {
			w.t.Fatalf("%s %s has an id before the watch is ready", e.Kind, e.Item.Key)
		}
		time.Sleep(interval) // virtual time
	}
}

func (c watchedCopy) wantCurrent(t *testing.T, kv *client.Client) {
	t.Helper()
	stored := watchedCopy{}
	for item, err := range kv.List(t.Context(), client.ListOptions{Prefix: "large:", KeysOnly: true}) {
		if err != nil {
			t.Fatal(err)
		}
		stored[item.Key] = item.Revision
	}
	if !maps.Equal(c, stored) {
		t.Errorf("the copy of %d keys differs from the %d stored keys", len(c), len(stored))
	}
}

// changeLargeWatchKeys changes 200 random keys in each second until stop is called.
func changeLargeWatchKeys(t *testing.T, kv *client.Client) (stop func()) {
	var writers sync.WaitGroup
	done := make(chan struct{})
	for writer := range uint64(4) {
		random := rand.New(rand.NewPCG(1, writer))
		writers.Go(func() {
			for {
				var err error
				if key := largeWatchKey(random.IntN(largeWatchKeys)); random.IntN(5) == 0 {
					_, err = kv.Delete(t.Context(), key)
				} else {
					_, err = kv.Put(t.Context(), key, []byte(strings.Repeat("w", largeWatchValue)))
				}
				if client.OutcomeOf(err) == wire.Unknown {
					t.Error(err)
				}
				select {
				case <-done:
					return
				case <-time.After(20 * time.Millisecond):
				}
			}
		})
	}
	return sync.OnceFunc(func() {
		close(done)
		writers.Wait()
	})
}

// TestLargeWatchBecomesReady: the reader takes 500 events in a second. While it reads the existing
// keys, more keys change than a replica remembers, and the shard splits.
func TestLargeWatchBecomesReady(t *testing.T) {
	for _, at := range []string{"a node", "a router"} {
		memnet.Run(t, at, func(t *testing.T) {
			c := clusterWithShortHistory(t, 1)
			c.putLargeWatchKeys(t)
			base := map[string]string{"a node": c.base(c.leader(t, 0)), "a router": c.front()}[at]
			kv := connectInMemory(t, base)
			stopWriters := changeLargeWatchKeys(t, kv)
			defer stopWriters()
			var splitting sync.WaitGroup
			defer splitting.Wait()
			splitting.Go(func() {
				time.Sleep(2500 * time.Millisecond) // virtual time
				r, err := c.try(request{method: http.MethodPost, base: c.front(), path: "/v1/cluster/shards/0/split"})
				if err != nil || r.status != http.StatusOK {
					t.Errorf("split: %d %s, %v", r.status, r.body, err)
				}
			})

			w, copied := watch(t, kv, client.WatchOptions{Prefix: "large:", Previous: true}), watchedCopy{}
			copied.follow(w, 2*time.Millisecond, wire.EventReady, "")
			stopWriters()
			splitting.Wait()
			time.Sleep(time.Second) // virtual time, in which all shards deliver their changes
			c.put(t, c.front(), "large:end", "")
			copied.follow(w, 0, wire.EventPut, "large:end")
			copied.wantCurrent(t, kv)
		})
	}
}

// TestLargeWatchOutlastsABurst: while the reader pauses, more keys change than a queue holds. The
// watch has no id yet from which the client could resume.
func TestLargeWatchOutlastsABurst(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 2, 1)
		c.putLargeWatchKeys(t)
		kv := connectInMemory(t, c.front())
		w, copied := watch(t, kv, client.WatchOptions{Prefix: "large:", Previous: true}), watchedCopy{}
		copied.apply(t, w.event())
		for i := range 600 {
			c.put(t, c.front(), largeWatchKey(2*i), strings.Repeat("w", largeWatchValue))
		}
		copied.follow(w, 0, wire.EventPut, largeWatchKey(largeWatchKeys/2))
		for i := range 150 { // these keys belong to a page before the current page
			c.put(t, c.front(), largeWatchKey(i), strings.Repeat("x", largeWatchValue))
		}
		copied.follow(w, 0, wire.EventReady, "")
		copied.wantCurrent(t, kv)
	})
}

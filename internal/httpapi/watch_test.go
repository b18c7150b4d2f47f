package httpapi_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func connect(t *testing.T, bases ...string) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{
		Endpoints: bases,
		Retry:     client.RetryPolicy{Base: time.Millisecond, Max: 20 * time.Millisecond},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// watched reads events one by one.
type watched struct {
	t    *testing.T
	next func() (client.Event, error, bool)
}

func watch(t *testing.T, c *client.Client, o client.WatchOptions) *watched {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	next, stop := iter.Pull2(c.Watch(ctx, o))
	t.Cleanup(func() {
		cancel()
		stop()
	})
	return &watched{t, next}
}

func (w *watched) event() client.Event {
	w.t.Helper()
	event, err, ok := w.next()
	if err != nil || !ok {
		w.t.Fatalf("no event: %v", err)
	}
	return event
}

// want compares the next events with texts such as "put a=1@7".
func (w *watched) want(events ...string) (last client.Event) {
	w.t.Helper()
	for _, want := range events {
		last = w.event()
		got := last.Kind
		if last.Kind != wire.EventReady {
			got = fmt.Sprintf("%s %s@%d", last.Kind, last.Item.Key, last.Item.Revision)
			if last.Kind == wire.EventPut {
				got = fmt.Sprintf("%s %s=%s@%d", last.Kind, last.Item.Key, last.Item.Value, last.Item.Revision)
			}
		}
		if got != want {
			w.t.Fatalf("got %q, want %q", got, want)
		}
	}
	return last
}

// TestWatchSeesPresentKeysThenChanges checks this at each node.
func TestWatchSeesPresentKeysThenChanges(t *testing.T) {
	t.Parallel()
	c := sharedCluster(t)
	for i, base := range c.bases() {
		p := fmt.Sprintf("watch%d:", i)
		a, b := p+"a", p+"b"
		first := func(key string) uint64 { return revisionOf(t, c.put(t, c.front(), key, "1")) }
		ra, rb := first(a), first(b)
		all := watch(t, connect(t, base), client.WatchOptions{Prefix: p, Previous: true})
		all.want(fmt.Sprintf("put %s=1@%d", a, ra), fmt.Sprintf("put %s=1@%d", b, rb), "ready")
		one := watch(t, connect(t, base), client.WatchOptions{Key: b, FromNow: true})
		one.want("ready")
		watch(t, connect(t, base), client.WatchOptions{Key: p}).want("ready") // longer keys are other keys
		c.put(t, c.front(), a, "2")
		all.want(fmt.Sprintf("put %s=2@%d", a, ra+1))
		c.put(t, c.front(), b, "2")
		for _, w := range []*watched{all, one} {
			w.want(fmt.Sprintf("put %s=2@%d", b, rb+1))
		}
		r := c.do(t, request{method: http.MethodDelete, base: c.front(), path: keyPath(b)})
		if r.status != http.StatusNoContent {
			t.Fatalf("delete: %d", r.status)
		}
		if gone := all.want(fmt.Sprintf("deleted %s@%d", b, rb+2)); gone.Previous == nil ||
			string(gone.Previous.Value) != "2" {
			t.Errorf("before it was %+v", gone.Previous)
		}
		one.want(fmt.Sprintf("deleted %s@%d", b, rb+2))
		if r, err := c.try(request{
			method: http.MethodPut,
			base:   c.front(),
			path:   keyPath(b) + "?ttl=1ms",
			body:   []byte("3"),
		}); err != nil || r.status != http.StatusCreated {
			t.Fatalf("put: %v, %v", r, err)
		}
		one.want(fmt.Sprintf("put %s=3@%d", b, rb+3), fmt.Sprintf("expired %s@%d", b, rb+4))
	}
}

func revisionOf(t *testing.T, r reply) (revision uint64) {
	t.Helper()
	if _, err := fmt.Sscanf(r.header.Get("Etag"), `"%d"`, &revision); err != nil {
		t.Fatal(err)
	}
	return revision
}

// TestWatchGoesOnAtAnotherNode: after the last id nothing is missing and nothing comes twice.
func TestWatchGoesOnAtAnotherNode(t *testing.T) {
	c := sharedCluster(t)
	p := "resume:"
	w := watch(t, connect(t, c.front()), client.WatchOptions{Prefix: p})
	last := w.want("ready")
	for i, base := range c.bases() {
		for j := range 5 {
			c.put(t, c.front(), fmt.Sprintf("%s%d%d", p, i, j), "x")
		}
		later := watch(t, connect(t, base), client.WatchOptions{Prefix: p, After: last.ID})
		var got []string
		for len(got) < 5 {
			last = later.event()
			got = append(got, last.Item.Key)
		}
		slices.Sort(got)
		if want := fmt.Sprintf("[%[1]s%[2]d0 %[1]s%[2]d1 %[1]s%[2]d2 %[1]s%[2]d3 %[1]s%[2]d4]",
			p, i); fmt.Sprint(got) != want {
			t.Errorf("at %s: got %s, want %s", base, got, want)
		}
		later.want("ready")
	}
	for name, c := range map[string]struct {
		options client.WatchOptions
		want    error
	}{
		"cut":        {client.WatchOptions{Prefix: p, After: last.ID[:9]}, client.ErrInvalidRequest},
		"other keys": {client.WatchOptions{Prefix: "other", After: last.ID}, client.ErrInvalidRequest},
		"no keys":    {client.WatchOptions{}, client.ErrInvalidRequest},
	} {
		if _, err, _ := watch(t, connect(t, sharedCluster(t).front()), c.options).next(); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

// transferAll hands each shard to another leader.
func (c *cluster) transferAll(t *testing.T) {
	t.Helper()
	for shard := range wire.Shard(2) {
		r := c.do(t, request{
			method: http.MethodPost,
			base:   c.front(),
			path:   fmt.Sprintf("/v1/cluster/shards/%d/transfer-leader", shard),
		})
		if r.status != http.StatusOK && r.status != http.StatusConflict {
			t.Fatalf("transfer: %d %s", r.status, r.body)
		}
	}
}

// TestWatchWithoutHistory ends with the reason, so that the client can begin anew.
func TestWatchWithoutHistory(t *testing.T) {
	t.Parallel()
	tuning := longTimeouts()
	tuning.WatchHistoryBytes = 1
	c := ownClusterOn(t, nil, 1, 1, tuning)
	w := watch(t, connect(t, c.front()), client.WatchOptions{AllKeys: true})
	ready := w.want("ready")
	var batch []wire.BatchOperation
	for i := range 1000 {
		batch = append(batch, wire.BatchOperation{Op: "put", Key: fmt.Append(nil, i), Value: []byte("x")})
	}
	c.batch(t, c.front(), batch)
	_, err, _ := watch(t, connect(t, c.front()), client.WatchOptions{AllKeys: true, After: ready.ID}).next()
	if !errors.Is(err, client.ErrWatchGap) {
		t.Errorf("got %v", err)
	}
}

// TestWatchDuringRestore: a watch sees the rows that a restore stores, though they have old
// revisions, and can go on after a break.
func TestWatchDuringRestore(t *testing.T) {
	t.Parallel()
	c := ownClusterOn(t, nil, 2, 1, longTimeouts())
	r := c.do(t, request{method: "POST", base: c.front(), path: "/v1/restore", body: []byte(`{"base_revision":100}`)})
	if r.status != 200 {
		t.Fatalf("%d %s", r.status, r.body)
	}
	restore := func(key string) {
		c.batch(t, c.front(), []wire.BatchOperation{
			{Op: "restore", Key: []byte(key), Value: []byte("x"), Revision: 7, BaseRevision: 100},
		})
	}
	restore("1a")
	writer := connect(t, c.front())
	all := func(after string) *watched {
		return watch(t, writer, client.WatchOptions{AllKeys: true, After: after})
	}
	first := all("")
	ready := first.want("put 1a=x@7", "ready")
	restore("2a")
	seen := first.want("put 2a=x@7")
	restore("3a")
	all(ready.ID).want("put 2a=x@7", "put 3a=x@7")
	second := all(seen.ID)
	second.want("put 3a=x@7", "ready")
	if _, err := writer.Put(t.Context(), "4a", []byte("x")); err != nil {
		t.Fatal(err)
	}
	second.want("put 4a=x@104")
	all(seen.ID).want("put 3a=x@7", "put 4a=x@104", "ready")
	all("").want("put 1a=x@7", "put 2a=x@7", "put 3a=x@7", "put 4a=x@104", "ready")
}

// TestRefusedWatchLeavesNothing: one shard no longer knows the position, and the watches of the
// others, which nobody would read, must end.
func TestRefusedWatchLeavesNothing(t *testing.T) {
	tuning := longTimeouts()
	tuning.WatchHistoryBytes = 1
	c := ownClusterOn(t, nil, 3, 3, tuning)
	ready := watch(t, connect(t, c.front()), client.WatchOptions{AllKeys: true}).want("ready")
	// The first watch stays, and may go on at other replicas: two goroutines for each shard.
	allowed := watchGoroutines() + 2*3
	var batch []wire.BatchOperation
	for i := range 1000 {
		batch = append(batch, wire.BatchOperation{Op: "put", Key: fmt.Append(nil, i, "a"), Value: []byte("x")})
	}
	c.batch(t, c.front(), batch)
	for range 40 {
		r := c.do(t, request{
			method: "GET",
			base:   c.front(),
			path:   "/v1/watch?prefix=",
			header: map[string]string{"Last-Event-ID": ready.ID},
		})
		if r.status != http.StatusGone {
			t.Fatalf("%d %s", r.status, r.body)
		}
	}
	for end := time.Now().Add(20 * time.Second); watchGoroutines() > allowed; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d goroutines pass on changes after 40 refused watches, want at most %d",
				watchGoroutines(), allowed)
		}
	}
}

// watchGoroutines counts the goroutines that send changes to another node, or receive them. The
// number of all goroutines says little: it grows with the idle connections between nodes.
func watchGoroutines() int {
	stacks := make([]byte, 16<<20)
	text := string(stacks[:runtime.Stack(stacks, true)])
	return strings.Count(text, "replica.sendNews(") + strings.Count(text, "shardrouter.passOnNews(")
}

// TestSlowWatcherIsCutOff, and can go on. The connection takes no more when its buffers are full.
// In real time the writes may take so long that the write timeout ends the connection first.
func TestSlowWatcherIsCutOff(t *testing.T) { memnet.Test(t, testSlowWatcherIsCutOff) }

func testSlowWatcherIsCutOff(t *testing.T) {
	c := memoryCluster(t, 1, 1)
	response := openStream(t.Context(), t, c.front()+"/v1/watch?prefix=slow:")
	value := strings.Repeat("x", 200<<10)
	for range 40 {
		c.put(t, c.front(), "slow:a", value)
		time.Sleep(10 * time.Millisecond) // the change has gone as far as it can
	}
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	if end := string(text); !strings.Contains(end[max(0, len(end)-500):], string(wire.CodeWatchSlow)) {
		t.Errorf("it ended with %s", end[max(0, len(end)-500):])
	}
}

// TestLargeDeletionEndsOnlyWatchesOfItsOldValues: the replica does not keep all of these.
func TestLargeDeletionEndsOnlyWatchesOfItsOldValues(t *testing.T) {
	t.Parallel()
	tuning := longTimeouts()
	tuning.WatchHistoryBytes = 1 << 20
	c := ownClusterOn(t, nil, 1, 1, tuning)
	kv := connect(t, c.front())
	var deleted []string
	for i := range 20 {
		key := fmt.Sprint("large", 10+i, "a")
		if _, err := kv.Put(t.Context(), key, make([]byte, 256<<10)); err != nil {
			t.Fatal(err)
		}
		deleted = append(deleted, fmt.Sprint("deleted ", key, "@", 21+i))
	}
	plain := watch(t, kv, client.WatchOptions{Prefix: "large", FromNow: true})
	last := watch(t, kv, client.WatchOptions{Key: "large29a", FromNow: true, Previous: true})
	plain.want("ready")
	last.want("ready")
	c.do(t, request{method: "DELETE", base: c.front(), path: "/v1/kv?prefix=large"})
	plain.want(deleted...)
	if event, err, _ := last.next(); !errors.Is(err, client.ErrWatchGap) {
		t.Errorf("a watch of an old value that is not kept got %q, %v", event.Kind, err)
	}
}

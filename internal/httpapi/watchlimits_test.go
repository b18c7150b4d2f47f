package httpapi_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/budget"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/shardrouter"
)

// TestWatchEndsAtAReplicaThatIsCutOff: the replica cannot tell whether the others have stopped or
// go on without it. So its heartbeats must not say that nothing changes.
func TestWatchEndsAtAReplicaThatIsCutOff(t *testing.T) {
	memnet.Test(t, testWatchEndsAtAReplicaThatIsCutOff)
}

func testWatchEndsAtAReplicaThatIsCutOff(t *testing.T) {
	c := memoryCluster(t, 1, 3)
	alone := c.follower(t, 0)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	response := openStream(ctx, t, c.base(alone)+"/v1/watch?key=k&from=now")
	noTime, end := context.WithCancel(t.Context())
	end()
	for _, n := range c.nodes() {
		if c.base(n) != c.base(alone) {
			_ = n.Close(noTime)
		}
	}
	if text, err := io.ReadAll(response.Body); err != nil || !strings.Contains(string(text), "event: end") {
		t.Errorf("the watch did not end: %v, after %s", err, text)
	}
}

// TestGapIsReportedAlthoughReplicasHang: a client that gives up before it gets this reply asks for
// the same position for ever.
func TestGapIsReportedAlthoughReplicasHang(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		var asked atomic.Int32
		answer := func(w http.ResponseWriter, r *http.Request) {
			if _, _ = io.Copy(io.Discard, r.Body); asked.Add(1) == 1 {
				refuse(wire.CodeWatchGap, "")(w, r)
				return
			}
			<-r.Context().Done()
		}
		base := routerOfWatches(t, 3, nil, answer)
		start := time.Now()
		r, err := (&cluster{}).try(request{method: http.MethodGet, base: base, path: "/v1/watch?key=k&from=now"})
		took := time.Since(start)
		if err != nil || !strings.Contains(string(r.body), string(wire.CodeWatchGap)) || took > time.Second ||
			asked.Load() != 3 {
			t.Errorf("after %v of virtual time and %d replicas: %d %s %v", took, asked.Load(), r.status, r.body, err)
		}
	})
}

// TestBusyWatchGoesOnAfterManyOtherChanges: its ids must also count the changes of other keys.
func TestBusyWatchGoesOnAfterManyOtherChanges(t *testing.T) {
	for _, at := range []string{"a node", "a router"} {
		memnet.Run(t, at, func(t *testing.T) {
			c := clusterWithShortHistory(t, 1)
			base := map[string]string{"a node": c.base(c.leader(t, 0)), "a router": c.front()}[at]
			kv := connectInMemory(t, base)
			w := watch(t, kv, client.WatchOptions{Prefix: "watched"})
			last := w.want("ready")
			for range 20 {
				c.put(t, c.front(), "other-b", strings.Repeat("v", 100<<10))
				time.Sleep(2 * time.Second) // virtual time
				c.put(t, c.front(), "watched-a", "v")
				last = w.event()
			}
			watch(t, kv, client.WatchOptions{Prefix: "watched", After: last.ID}).want("ready")
		})
	}
}

// routerWithChanges starts a router with a node that sends each watcher 1.2 MB of changes in a
// second. That is less than one queue may hold.
func routerWithChanges(t *testing.T, memory *budget.Budget) (base string) {
	answer := func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		_ = json.NewEncoder(w).Encode(0) // where the subscription starts
		for i := range uint64(changesOfNode) {
			change := &kv.KeyChange{
				Kind:     wire.EventPut,
				Revision: i + 1,
				Key:      []byte("k"),
				Value:    []byte(strings.Repeat("x", 20_000)),
			}
			_ = json.NewEncoder(w).Encode(kv.WatchUpdate{Change: change})
			_ = http.NewResponseController(w).Flush()
			time.Sleep(time.Second / changesOfNode) // virtual time
		}
		<-r.Context().Done()
	}
	return routerOfWatches(t, 1, memory, answer)
}

// routerOfWatches starts a router with the default timeouts, and nodes that answer only watches.
func routerOfWatches(t *testing.T, replicas int, memory *budget.Budget, answer http.HandlerFunc) (base string) {
	f := newFakeCluster(t, replicas, func(c *shardrouter.Config) {
		c.Budget = memory
		c.RequestTimeout = 0
		c.LeaderWait = 0
		c.ReadAttempt = 0
	})
	for _, n := range f.nodes {
		n.set(func() { n.other = map[string]http.HandlerFunc{"/v1/shard/watch": answer} })
	}
	f.router.Directory().Install(fakeTable(4, func(int) wire.Shard { return 0 }, map[wire.Shard][]wire.Member{
		0: f.nodes[0].members,
	}))
	return f.server.URL
}

const changesOfNode = 60

// TestCopiesForWatchersCountInTheBudget: a watcher that stalls is cut off when its copies do not
// fit. One that reads may get more than the whole budget.
func TestCopiesForWatchersCountInTheBudget(t *testing.T) {
	for name, stall := range map[string]time.Duration{"stalls": 2 * time.Second, "reads": 0} {
		memnet.Run(t, name, func(t *testing.T) {
			memory := budget.New(1 << 20)
			transport, release := transportTo(fakeHost)
			defer release()
			watcher := http.Client{Transport: transport, Timeout: 4 * time.Second}
			response, err := watcher.Get(routerWithChanges(t, memory) + "/v1/watch?key=k&from=now")
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(stall)                    // virtual time
			text, _ := io.ReadAll(response.Body) // until the end of the watch, or the timeout
			response.Body.Close()
			puts := strings.Count(string(text), "event: put")
			cutOff := strings.Contains(string(text), string(wire.CodeWatchSlow))
			if cutOff != (stall > 0) || cutOff == (puts == changesOfNode) {
				t.Errorf("%d changes, cut off: %t", puts, cutOff)
			}
			eventually(t, "the budget is free", func() error {
				if used := memory.Used(); used > 0 {
					return fmt.Errorf("%d bytes are used", used)
				}
				return nil
			})
		})
	}
}

// Each subscription fails at its first change.
func TestFailingSubscriptionIsNotRepeatedWithoutAPause(t *testing.T) {
	large, _ := json.Marshal(kv.WatchUpdate{Change: &kv.KeyChange{Key: []byte("k"), Value: make([]byte, 1<<20)}})
	for _, test := range []struct {
		name, line, wantInReply string
		mostSubscriptions       int64
	}{
		{"no memory for the change", string(large), string(wire.CodeOverloaded), 1},
		{"malformed change", "{", "", 30},
	} {
		memnet.Run(t, test.name, func(t *testing.T) {
			var subscriptions atomic.Int64
			base := routerOfWatches(t, 1, budget.New(1<<20), func(w http.ResponseWriter, _ *http.Request) {
				if subscriptions.Add(1) <= test.mostSubscriptions {
					fmt.Fprintf(w, "0\n%s\n", test.line)
				}
			})
			transport, release := transportTo(fakeHost)
			defer release()
			watcher := http.Client{Transport: transport, Timeout: 2 * time.Second}
			response, err := watcher.Get(base + "/v1/watch?key=k&from=now")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			text, _ := io.ReadAll(response.Body) // until the end of the watch, or the timeout
			if subscriptions.Load() > test.mostSubscriptions || !strings.Contains(string(text), test.wantInReply) {
				t.Errorf("%d subscriptions, and the watcher got %q", subscriptions.Load(), text)
			}
		})
	}
}

// TestUnwantedPreviousValuesDoNotCutOffAWatcher: one transaction deletes more than a queue holds.
func TestUnwantedPreviousValuesDoNotCutOffAWatcher(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := memoryCluster(t, 1, 1)
		var deletes []string
		for i := range 6 {
			c.put(t, c.base(c.leader(t, 0)), fmt.Sprint("large:", i), strings.Repeat("x", 1<<20))
			deletes = append(deletes, fmt.Sprintf(`{"op":"delete","key":"large:%d"}`, i))
		}
		transport, release := transportTo(fakeHost)
		defer release()
		watcher := http.Client{Transport: transport, Timeout: time.Minute}
		replies := map[string]io.Reader{}
		for at, base := range map[string]string{"a node": c.base(c.leader(t, 0)), "a router": c.front()} {
			response, err := watcher.Get(base + "/v1/watch?prefix=large:&from=now")
			if err != nil {
				t.Fatal(err)
			}
			defer response.Body.Close()
			replies[at] = response.Body
		}
		time.Sleep(time.Second) // virtual time: the watches have caught up
		body := `{"then":[` + strings.Join(deletes, ",") + `]}`
		wantStatus(t, c.do(t, request{method: http.MethodPost, base: c.front(), path: "/v1/txn", body: []byte(body)}),
			http.StatusOK, wire.Applied)
		for at, reply := range replies {
			deleted, lines := 0, bufio.NewScanner(reply)
			for deleted < len(deletes) && lines.Scan() {
				deleted += strings.Count(lines.Text(), "event: deleted")
			}
			if deleted < len(deletes) {
				t.Errorf("at %s the watch ended after %d changes", at, deleted)
			}
		}
	})
}

// TestWatchesLeaveConnectionsForOtherRequests: a router has no replica, so each watch holds one of
// its connections to the node.
func TestWatchesLeaveConnectionsForOtherRequests(t *testing.T) {
	memnet.Test(t, testWatchesLeaveConnectionsForOtherRequests)
}

func testWatchesLeaveConnectionsForOtherRequests(t *testing.T) {
	const connections = 1024
	c := memoryCluster(t, 1, 1)
	c.put(t, c.front(), "k", "old")
	c.leader(t, 0).SetMaxRequests(10) // a watch that has begun does not count
	front, _ := url.Parse(c.front())
	transport, release := transportTo(front.Hostname())
	defer release()
	open := func() *http.Response {
		response, err := (&http.Client{Transport: transport}).Get(c.front() + wire.PathWatch + "?key=k&from=now")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { response.Body.Close() })
		return response
	}
	var last *http.Response
	for i := range connections {
		if last = open(); last.StatusCode != http.StatusOK {
			t.Fatalf("watch %d: status %d", i+1, last.StatusCode)
		}
	}
	for _, path := range []string{keyPath("k"), "/v1/kv?prefix=k"} {
		if r := c.do(t, request{method: http.MethodGet, base: c.front(), path: path}); r.status != http.StatusOK {
			t.Errorf("%s: %d %s", path, r.status, r.body)
		}
	}
	if status := open().StatusCode; status != http.StatusTooManyRequests {
		t.Errorf("one more watch: status %d, want 429", status)
	}
	c.put(t, c.front(), "k", "new")
	for lines := bufio.NewScanner(last.Body); !strings.Contains(lines.Text(), `"new"`); {
		if !lines.Scan() {
			t.Fatal("the last watch ended without the change:", lines.Err())
		}
	}
	last.Body.Close()
	eventually(t, "a new watch gets the connection", func() error {
		if status := open().StatusCode; status != http.StatusOK {
			return fmt.Errorf("status %d", status)
		}
		return nil
	})
}

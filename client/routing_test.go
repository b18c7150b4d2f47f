//go:build go1.25

package client

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// TestDirectRoutingAsksTheShard: a shard has two nodes, of which n1 leads. The configured endpoint
// only gets the request for the slot table.
func TestDirectRoutingAsksTheShard(t *testing.T) {
	follower, leader := &script{steps: []http.HandlerFunc{done(200)}}, &script{steps: []http.HandlerFunc{done(200)}}
	one, two := httptest.NewServer(follower), httptest.NewServer(leader)
	defer one.Close()
	defer two.Close()
	table := wire.Table{
		Epoch:        3,
		SlotFunction: "last-byte",
		Slots:        make([]wire.Shard, 256),
		Shards: map[wire.Shard][]wire.Member{
			2: {
				{ID: "n0", APIAddress: one.Listener.Addr().String()},
				{ID: "n1", APIAddress: two.Listener.Addr().String()},
				{ID: "n2"},
			},
		},
	}
	table.Slots['a'] = 2
	c, front := serve(t, func(c *Config) { c.DirectRouting = true }, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/cluster/table" {
			done(201)(w, r)
			return
		}
		_ = json.NewEncoder(w).Encode(table)
	})
	front.servesTable = true
	for range 3 {
		if _, err := c.Put(testContext(t), "user:a", nil); err != nil {
			t.Fatal(err)
		}
	}
	// The first goes to the first member, whose receipt names n1 as the leader; the others go
	// there.
	if f, l, n := len(follower.requests()), len(leader.requests()), len(front.requests()); f != 1 || l != 2 || n != 1 {
		t.Fatalf("follower %d, leader %d, front %d requests", f, l, n)
	}
	two.Close()
	if err := retryAfterClose(t, c); err != nil || len(follower.requests()) != 2 {
		t.Fatal("the next member takes over:", err)
	}
	if _, err := c.Put(testContext(t), "user:b", nil); err != nil {
		t.Fatal("a shard without members in the table goes through the front:", err)
	}
}

// TestDirectRoutingLeavesASilentMember: the first member never answers, and the deadline of each
// call ends before another attempt.
func TestDirectRoutingLeavesASilentMember(t *testing.T) {
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
	}))
	healthy := httptest.NewServer(done(200))
	defer silent.Close()
	defer silent.CloseClientConnections() // of a probe
	defer healthy.Close()
	table := wire.Table{
		Epoch:        3,
		SlotFunction: "last-byte",
		Slots:        make([]wire.Shard, 256),
		Shards: map[wire.Shard][]wire.Member{
			0: {
				{ID: "n0", APIAddress: silent.Listener.Addr().String()},
				{ID: "n1", APIAddress: healthy.Listener.Addr().String()},
			},
		},
	}
	c, _ := serve(t, func(c *Config) { c.DirectRouting = true }, bare(http.StatusNotFound))
	c.routes.table.current.Store(&table)
	var err error
	for range 20 { // on a slow machine, calls at the healthy member can fail too
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		_, err = c.Put(ctx, "a", nil)
		if cancel(); err == nil {
			return
		}
	}
	t.Error("no call got to the other member:", err)
}

// retryAfterClose writes under a key: a kept connection to the closed server may take the first
// attempt with it.
func retryAfterClose(t *testing.T, c *Client) error {
	_, err := c.Put(testContext(t), "user:a", nil, IdempotencyKey("i"))
	return err
}

func TestKeyOfADividedSlotGoesStraightToItsShard(t *testing.T) {
	// the CRC-32C of 123456789 is e3069283
	table := &wire.Table{
		Slots: make([]wire.Shard, 256),
		Divisions: []wire.Division{
			{Slots: []int{'9'}, Parts: []wire.Part{{}, {FirstBucket: 0x83, Shard: 1}, {FirstBucket: 0x84}}},
		},
		Shards: map[wire.Shard][]wire.Member{
			0: {{ID: "n0", APIAddress: "127.0.0.1:1"}},
			1: {{ID: "n1", APIAddress: "127.0.0.1:2"}},
		},
	}
	c, err := New(Config{Endpoints: []string{"http://127.0.0.1:9"}, DirectRouting: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.routes.table.current.Store(table)
	for key, want := range map[string]string{
		"123456789": "127.0.0.1:2",
		"9":         "127.0.0.1:1",
		"a":         "127.0.0.1:1",
		"":          "127.0.0.1:9",
	} {
		if got := c.routes.candidates(t.Context(), &request{key: key, receipted: true})[0].Host; got != want {
			t.Errorf("%q goes to %s, want %s", key, got, want)
		}
	}
}

func TestReceiptIsReadFromHeaders(t *testing.T) {
	c, _ := serve(t, nil, value("v"))
	item, err := c.Get(testContext(t), "k")
	want := wire.Receipt{
		Node:        "n1",
		Shard:       2,
		Epoch:       3,
		Term:        4,
		Index:       5,
		Consistency: wire.Linearizable,
		AtLeader:    true,
	}
	if err != nil || item.Receipt != want || item.Revision != 7 {
		t.Fatalf("%+v, %v", item, err)
	}
}

func TestRetryWaitsGrow(t *testing.T) {
	p := RetryPolicy{Base: 10 * time.Millisecond, Max: time.Second}
	asked := 5 * time.Second
	tests := map[string]struct {
		n         int
		e         *Error
		otherNode bool
		low, high time.Duration
	}{
		"first":               {0, &Error{}, false, 5 * time.Millisecond, 10 * time.Millisecond},
		"third":               {2, &Error{}, false, 20 * time.Millisecond, 40 * time.Millisecond},
		"capped":              {20, &Error{}, false, 500 * time.Millisecond, time.Second},
		"far beyond":          {900, &Error{}, false, 500 * time.Millisecond, time.Second},
		"server's wish":       {0, &Error{Code: wire.CodeOverloaded, retryAfter: asked}, true, asked, asked},
		"draining, same node": {0, &Error{Code: wire.CodeDraining, retryAfter: asked}, false, asked, asked},
		"draining, ask another": {
			0, &Error{Code: wire.CodeDraining, retryAfter: asked}, true, 5 * time.Millisecond, 10 * time.Millisecond,
		},
		"shorter wish than ours": {
			20, &Error{Code: wire.CodeOverloaded, retryAfter: 1}, false, 500 * time.Millisecond, time.Second,
		},
		"first node has crashed": {0, &Error{Err: io.EOF}, true, 0, 0},
		"connection refused, another": {
			1, &Error{notConnected: true, Err: io.EOF}, true, 10 * time.Millisecond, 20 * time.Millisecond,
		},
	}
	for name, test := range tests {
		for range 50 {
			if d := p.wait(test.n, test.e, test.otherNode); d < test.low || d > test.high {
				t.Fatalf("%s: %s, want %s to %s", name, d, test.low, test.high)
			}
		}
	}
}

func TestLongRetryAfterLeavesAnotherAttempt(t *testing.T) {
	for name, c := range map[string]struct {
		last           failedAttempt
		deadline, want time.Duration
	}{
		"another endpoint was not tried": {failedAttempt{otherNext: true}, time.Minute, time.Second},
		"all endpoints were tried": {
			failedAttempt{otherNext: true, triedAll: true}, time.Minute, 8 * time.Second,
		},
		"the deadline is earlier": {failedAttempt{triedAll: true}, 6 * time.Second, 3 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), c.deadline)
			defer cancel()
			s := attempts{
				request: &request{},
				start:   time.Now(),
				policy:  RetryPolicy{Base: time.Millisecond, Max: time.Second},
			}
			c.last.failure = &Error{
				Status:     429,
				Code:       wire.CodeOverloaded,
				Outcome:    wire.NotApplied,
				Attempts:   1,
				retryAfter: 8 * time.Second,
			}
			if err := s.prepareRetry(ctx, c.last); err != nil || time.Since(s.start) != c.want {
				t.Errorf("%s: %v after %s, want another attempt after %s", name, err, time.Since(s.start), c.want)
			}
		})
	}
}

// TestSleepEndsBeforeTheDeadline: a wait that would pass the deadline fails at once.
func TestSleepEndsBeforeTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		if err := sleep(t.Context(), time.Hour, 0); err != nil || time.Since(start) != time.Hour {
			t.Error(err, time.Since(start))
		}
	})
	ctx := testContext(t)
	start := time.Now()
	if err := sleep(ctx, time.Hour, 0); err == nil || time.Since(start) > 5*time.Second {
		t.Error(err, time.Since(start))
	}
}

// TestRetryAfterBeyondDeadlineEndsOperation: the operation ends at once as not applied.
func TestRetryAfterBeyondDeadlineEndsOperation(t *testing.T) {
	inVirtualTime(t, testRetryAfterBeyondDeadlineEndsOperation)
}

func testRetryAfterBeyondDeadlineEndsOperation(t *testing.T) {
	c, s := serveInMemory(t, func(c *Config) { c.Timeout = 900 * time.Millisecond },
		problem(wire.CodeIdempotencyFull), done(200))
	start := time.Now()
	err := put(testContext(t), c)
	if OutcomeOf(err) != wire.NotApplied || len(s.requests()) != 1 || time.Since(start) > 800*time.Millisecond {
		t.Fatalf("%d requests in %s: %v", len(s.requests()), time.Since(start), err)
	}
	c, s = serveInMemory(t, nil, problem(wire.CodeNoLeader), done(200))
	start = time.Now()
	if err := put(testContext(t), c); err != nil || len(s.requests()) != 2 || time.Since(start) < time.Second {
		t.Fatalf("%d requests in %s: %v", len(s.requests()), time.Since(start), err)
	}
}

func TestShortCallsLeaveASilentEndpoint(t *testing.T) {
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
	}))
	defer silent.Close()
	defer silent.CloseClientConnections() // of a probe
	good := httptest.NewServer(&script{steps: []http.HandlerFunc{value("v")}})
	defer good.Close()
	c := connect(t, nil, silent.URL, good.URL)
	short, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	for range 2 { // the second call has no time at all, and says nothing about its endpoint
		if _, err := c.Get(short, "k"); err == nil {
			t.Fatal("the silent endpoint has answered")
		}
	}
	if first := c.routes.candidates(t.Context(), &request{})[0]; first.Host != good.Listener.Addr().String() {
		t.Errorf("the next call begins at %s", first)
	}
}

// A call that waits for another call's fetch of the first slot table must still end by its
// deadline.
func TestWaitForTheFirstTableEndsWithTheContext(t *testing.T) {
	started, release := make(chan struct{}), make(chan struct{})
	defer close(release)
	table := newTableCache(t.Context(), func(context.Context) (wire.Table, error) {
		close(started)
		<-release
		return wire.Table{}, nil
	})
	go table.fresh(t.Context())
	<-started
	ctx, cancel := context.WithCancel(t.Context())
	returned := make(chan *wire.Table, 1)
	go func() { returned <- table.fresh(ctx) }()
	cancel()
	select {
	case <-returned:
	case <-testContext(t).Done():
		t.Error("a cancelled call still waits for the table")
	}
}

// After a long wait, the servers may have forgotten the write id, and would apply the write again.
func TestWriteIsNotRepeatedAfterAWaitThatOutlastsItsID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := attempts{
			request: &request{write: true, repeatable: true},
			start:   time.Now().Add(-repeatFor + time.Second),
			policy:  RetryPolicy{Base: time.Minute, Max: time.Minute},
		}
		final := s.prepareRetry(t.Context(), failedAttempt{failure: &Error{Outcome: wire.Unknown, Attempts: 1}})
		if final == nil || final.Outcome != wire.Unknown {
			t.Errorf("got %v after %s, want an unknown outcome", final, time.Since(s.start))
		}
	})
}

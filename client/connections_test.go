//go:build go1.25

package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/internal/pipenet"
	"github.com/kvorum/kvorum/client/wire"
)

// countedNetwork counts the connections of a client, and can make the existing connections silent.
type countedNetwork struct {
	pipenet.Network
	dialled, open atomic.Int32
	deadUpTo      atomic.Int32 // connections with this number or a lower number deliver nothing
}

type countedConnection struct {
	net.Conn
	network *countedNetwork
	number  int32
	closing sync.Once
}

func (n *countedNetwork) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	n.open.Add(1)
	return &countedConnection{Conn: conn, network: n, number: n.dialled.Add(1)}, nil
}

func (c *countedConnection) Write(p []byte) (int, error) {
	if c.number <= c.network.deadUpTo.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *countedConnection) Close() error {
	c.closing.Do(func() { c.network.open.Add(-1) })
	return c.Conn.Close()
}

// slowNode answers each request after 5 ms. It never answers for keys that end in z, which have a
// shard of their own.
type slowNode struct{ requests atomic.Int32 }

func (n *slowNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	n.requests.Add(1)
	time.Sleep(5 * time.Millisecond)
	switch {
	case isForTable(r):
		table := wire.Table{Epoch: 3, Slots: make([]wire.Shard, 256)}
		table.Slots['z'] = 1
		_ = json.NewEncoder(w).Encode(table)
	case strings.HasSuffix(r.URL.Path, "z"):
		<-r.Context().Done()
	case r.URL.Path == "/v1/batch":
		autoBatchReply(make([]wire.Code, strings.Count(string(body), "\n"))...)(w, r)
		_, _ = io.WriteString(w, `{"complete":true}`+"\n")
	case r.URL.Path == "/v1/kv":
		value(`{"key":"a","value":"1"}`+"\n"+`{"complete":true}`+"\n")(w, r)
	case r.URL.Path == wire.PathWatch:
		value("event: ready\nid: x\ndata: {}\n\n")(w, r)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	default:
		value("v")(w, r)
	}
}

func connectToSlowNode(t *testing.T, change func(*Config)) (*Client, *countedNetwork, *slowNode) {
	network, node := new(countedNetwork), new(slowNode)
	return connect(t, func(c *Config) {
		if c.Dial, c.Timeout = network.dial, 0; change != nil {
			change(c)
		}
	}, network.Serve(t, node)), network, node
}

// atOnce makes count concurrent calls, which must all succeed.
func atOnce(t *testing.T, count int, call func(i int) error) {
	t.Helper()
	failures := make([]error, count)
	var calls sync.WaitGroup
	for i := range count {
		calls.Go(func() { failures[i] = call(i) })
	}
	calls.Wait()
	for _, err := range failures {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestManyCallsShareFewConnections(t *testing.T) {
	const calls = 4000 // the race detector allows 8128 goroutines
	for name, test := range map[string]struct {
		options     []Option
		maxRequests int32
	}{
		"in batches":         {nil, calls / 10},
		"as single requests": {[]Option{IfPresent()}, 2 * calls},
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			c, network, node := connectToSlowNode(t, nil)
			atOnce(t, calls, func(i int) error { return errorOf(c.Get(t.Context(), fmt.Sprint(i), test.options...)) })
			dialled, requests := network.dialled.Load(), node.requests.Load()
			if dialled > 3*int32(c.config.MaxConnections) || requests > test.maxRequests {
				t.Errorf("%d connections and %d requests", dialled, requests)
			}
		})
	}
}

// TestWaitingRequestsLeaveConnectionsForOthers: watches, listings whose loops make further calls,
// and calls to a shard that hangs.
func TestWaitingRequestsLeaveConnectionsForOthers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c, _, _ := connectToSlowNode(t, func(c *Config) { c.MaxConnections, c.DisableAutoBatch = 2, true })
		c.routes.table.fresh(t.Context())
		var ready atomic.Int32
		for range 5 {
			go c.Get(t.Context(), "z")
			go func() {
				for range c.Watch(t.Context(), WatchOptions{Key: "a"}) {
					ready.Add(1)
				}
			}()
		}
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		atOnce(t, 5, func(int) error {
			for _, err := range c.List(ctx, ListOptions{}) {
				return errors.Join(err, firstError(c.List(ctx, ListOptions{})), get(ctx, c))
			}
			return nil
		})
		if ready.Load() != 5 {
			t.Errorf("%d of 5 watches are ready", ready.Load())
		}
	})
}

// TestOneDeadConnectionRetiresTheOthers: the process behind 16 idle connections hangs, and new
// connections work.
func TestOneDeadConnectionRetiresTheOthers(t *testing.T) {
	for name, limit := range map[string]time.Duration{"a timeout": time.Minute, "the caller's deadline": time.Second} {
		runInVirtualTime(t, name, func(t *testing.T) {
			c, network, _ := connectToSlowNode(t, func(c *Config) { c.DisableAutoBatch = true })
			atOnce(t, 16, func(int) error { return get(t.Context(), c) })
			time.Sleep(2 * backgroundPause)
			network.deadUpTo.Store(network.dialled.Load())
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			if err := get(ctx, c); err != nil && limit > c.config.AttemptTimeout {
				t.Error(err)
			}
			start := time.Now()
			if err := get(t.Context(), c); err != nil || time.Since(start) > time.Second || network.open.Load() > 2 {
				t.Errorf("%v after %s, with %d open connections", err, time.Since(start), network.open.Load())
			}
		})
	}
}

func TestImpatientCallerKeepsTheConnections(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c, network, _ := connectToSlowNode(t, func(c *Config) { c.DisableAutoBatch = true })
		atOnce(t, 16, func(int) error { return get(t.Context(), c) })
		time.Sleep(time.Millisecond)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := get(ctx, c); err == nil || network.open.Load() < 15 {
			t.Errorf("%d open connections after %v", network.open.Load(), err)
		}
	})
}

// TestCloseEndsEverything: synctest.Test fails if a goroutine is left.
func TestCloseEndsEverything(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, network, _ := connectToSlowNode(t, nil)
		atOnce(t, 100, func(int) error { return get(t.Context(), c) })
		written, watched := make(chan error), make(chan error)
		go func() { written <- errorOf(c.Put(context.Background(), "z", nil)) }()
		go func() {
			for _, err := range c.Watch(context.Background(), WatchOptions{Key: "a"}) {
				if err != nil {
					watched <- err
				}
			}
		}()
		released := errors.New("the function of BeforeClose was not called")
		_, _ = c.BeforeClose(func(ctx context.Context) { released = get(ctx, c) })
		forget, _ := c.BeforeClose(func(context.Context) { t.Error("a forgotten function was called") })
		forget()
		time.Sleep(100 * time.Millisecond)

		start := time.Now()
		_ = c.Close()
		if err := <-written; !errors.Is(err, ErrClosed) || !errors.Is(err, ErrUnknownOutcome) {
			t.Error("the write in flight:", err)
		}
		wantEnd(t, watched, ErrClosed)
		if err := put(t.Context(), c); !errors.Is(err, ErrClosed) || !errors.Is(err, ErrNotApplied) {
			t.Error("a later write:", err)
		}
		if _, err := c.BeforeClose(func(context.Context) {}); !errors.Is(err, ErrClosed) {
			t.Error("a later registration:", err)
		}
		synctest.Wait()
		if released != nil || network.open.Load() != 0 || time.Since(start) > time.Second {
			t.Errorf("after %s, %d connections are open: %v", time.Since(start), network.open.Load(), released)
		}
	})
}

func TestLeavingAWatchClosesItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, network, _ := connectToSlowNode(t, nil)
		err := firstError(c.Watch(context.Background(), WatchOptions{Key: "a"}))
		if synctest.Wait(); err != nil || network.open.Load() != 0 {
			t.Errorf("%d connections are open: %v", network.open.Load(), err)
		}
	})
}

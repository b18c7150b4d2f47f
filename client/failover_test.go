//go:build go1.25

package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/internal/pipenet"
	"github.com/kvorum/kvorum/client/wire"
)

// fakeEndpoint counts what it gets, also while it hangs.
type fakeEndpoint struct {
	hangs, isNotReady atomic.Bool
	delay             atomic.Int64 // of replies other than to probes, in ns
	probes, requests  atomic.Int32
	servesTable       bool // otherwise requests for the slot table are refused, and not counted
}

func (e *fakeEndpoint) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	if isForTable(r) && !e.servesTable {
		http.NotFound(w, r)
		return
	}
	if isProbe(r) {
		e.probes.Add(1)
	} else {
		e.requests.Add(1)
		time.Sleep(time.Duration(e.delay.Load()))
	}
	switch {
	case e.hangs.Load():
		<-r.Context().Done()
	case isProbe(r) && e.isNotReady.Load():
		problem(wire.CodeNotReady)(w, r)
	case r.URL.Path == wire.PathWatch:
		value("event: ready\nid: x\ndata: {}\n\n")(w, r)
	default:
		value(`{"complete":true}`)(w, r)
	}
}

func threeEndpoints(t *testing.T) (*Client, *[3]fakeEndpoint) {
	memory, endpoints := new(pipenet.Network), new([3]fakeEndpoint)
	var urls []string
	for i := range endpoints {
		urls = append(urls, memory.Serve(t, &endpoints[i]))
	}
	t.Cleanup(func() { time.Sleep(time.Minute) }) // for probes to end
	return connect(t, func(c *Config) { c.Dial, c.Timeout = memory.Dial, 0 }, urls...), endpoints
}

func errorOf[T any](_ T, err error) error { return err }

func firstError[T any](all func(func(T, error) bool)) error {
	for _, err := range all {
		return err
	}
	return nil
}

func TestCallsLeaveAnEndpointThatHangs(t *testing.T) {
	change := Transaction{Then: []Op{OpPut("k", nil)}}
	for name, test := range map[string]struct {
		isRepeatable bool
		call         func(context.Context, *Client) error
	}{
		"get": {true, get},
		"put": {true, put},
		"put with a key": {
			true,
			func(ctx context.Context, c *Client) error { return errorOf(c.Put(ctx, "k", nil, IdempotencyKey("i"))) },
		},
		"transaction": {true, func(ctx context.Context, c *Client) error { return errorOf(c.Transact(ctx, change)) }},
		"split":       {false, func(ctx context.Context, c *Client) error { return errorOf(c.SplitShard(ctx, 0)) }},
		"status":      {true, func(ctx context.Context, c *Client) error { return errorOf(c.ClusterStatus(ctx)) }},
		"list": {
			true, func(ctx context.Context, c *Client) error { return firstError(c.List(ctx, ListOptions{})) },
		},
		"watch": {
			true,
			func(ctx context.Context, c *Client) error { return firstError(c.Watch(ctx, WatchOptions{Key: "k"})) },
		},
		"backup": {
			true,
			func(ctx context.Context, c *Client) error { return c.Backup(ctx, func(io.Reader) error { return nil }) },
		},
	} {
		for _, state := range []string{"new", "idle", "busy"} {
			runInVirtualTime(t, name+", "+state+" client", func(t *testing.T) {
				c, endpoints := threeEndpoints(t)
				if state != "new" && get(t.Context(), c) != nil {
					t.Fatal("the first endpoint does not serve")
				}
				if state == "idle" {
					time.Sleep(backgroundPause + writeTrust) // the client first fetches the slot table
				}
				endpoints[0].hangs.Store(true)
				endpoints[1].hangs.Store(true)
				start := time.Now()
				err := test.call(t.Context(), c)
				if state == "busy" && !test.isRepeatable {
					if again := endpoints[2].requests.Load(); OutcomeOf(err) != wire.Unknown || again != 0 {
						t.Fatalf("a write that may be applied was sent %d more times: %v", again, err)
					}
					start = time.Now()
					err = test.call(t.Context(), c)
				}
				if err != nil || time.Since(start) > 2*time.Second || endpoints[1].requests.Load() != 0 {
					t.Errorf("%v after %s, with %d requests to the second endpoint",
						err, time.Since(start), endpoints[1].requests.Load())
				}
			})
		}
	}
}

// TestSlowRepliesAreAwaited: the node may be waiting for an election. The calls share their probes.
func TestSlowRepliesAreAwaited(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c, endpoints := threeEndpoints(t)
		if err := get(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		endpoints[0].delay.Store(int64(8 * time.Second))
		var calls sync.WaitGroup
		for range 50 {
			calls.Go(func() {
				if _, err := c.Tokens(t.Context()); err != nil {
					t.Error(err)
				}
			})
			time.Sleep(time.Millisecond)
		}
		calls.Wait()
		if probes, moved := endpoints[0].probes.Load(), endpoints[1].requests.Load(); probes > 20 || moved > 0 {
			t.Errorf("%d probes, and %d requests to another endpoint", probes, moved)
		}
	})
}

func TestEndpointThatIsNotReadyIsUsedLast(t *testing.T) {
	for want, thirdHangs := range map[int]bool{2: false, 1: true} {
		inVirtualTime(t, func(t *testing.T) {
			c, endpoints := threeEndpoints(t)
			endpoints[0].hangs.Store(true)
			endpoints[1].isNotReady.Store(true)
			endpoints[2].hangs.Store(thirdHangs)
			if err := put(t.Context(), c); err != nil || endpoints[want].requests.Load() != 1 {
				t.Errorf("endpoint %d did not get the write: %v", want, err)
			}
		})
	}
}

// TestBegunBackupIsNotLeft: it cannot go on at another endpoint.
func TestBegunBackupIsNotLeft(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		c, endpoints := threeEndpoints(t)
		err := c.Backup(t.Context(), func(io.Reader) error {
			endpoints[0].hangs.Store(true)
			time.Sleep(5 * time.Second)
			return nil
		})
		if err != nil || endpoints[1].probes.Load() > 0 {
			t.Errorf("%d probes of another endpoint: %v", endpoints[1].probes.Load(), err)
		}
	})
}

// A node that is cut off from the others still replies, often with status 200 and the failure in
// the body. Seed 26546 sent all its batches to such a node.
func TestNextCallAvoidsAnEndpointThatFailed(t *testing.T) {
	batch := func(ctx context.Context, c *Client) error {
		return errorOf(c.Batch(ctx, []Op{OpPut("k", nil)}))
	}
	backup := func(ctx context.Context, c *Client) error {
		return c.Backup(ctx, func(r io.Reader) error { return errorOf(io.ReadAll(r)) })
	}
	result := func(code wire.Code) http.HandlerFunc {
		return value(fmt.Sprintf(`{"index":0,"status":%d,"outcome":%q,"problem":{"code":%q}}`+"\n"+
			`{"complete":true}`+"\n",
			wire.Codes[code].Status, wire.Codes[code].Outcome, code))
	}
	cutOff := func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Content-Length", "9") }
	for name, test := range map[string]struct {
		call      func(context.Context, *Client) error
		reply     http.HandlerFunc
		isAvoided bool
	}{
		"batch without a leader":        {batch, result(wire.CodeNoLeader), true},
		"batch with an unknown outcome": {batch, result(wire.CodeUnknownOutcome), true},
		"batch that is cut off":         {batch, cutOff, true},
		"backup that is cut off":        {backup, cutOff, true},
		"put with an unknown outcome":   {put, problem(wire.CodeUnknownOutcome), true},
		"batch with a false condition":  {batch, result(wire.CodePreconditionFailed), false},
		"put beyond the quota":          {put, problem(wire.CodeMemoryQuota), false},
		"whole backup":                  {backup, value("all"), false},
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			memory, second := new(pipenet.Network), new(fakeEndpoint)
			first := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if !isProbe(r) && !isForTable(r) {
					test.reply(w, r)
				}
			})
			c := connect(t, func(c *Config) { c.Dial, c.Retry.MaxAttempts = memory.Dial, 1 },
				memory.Serve(t, first), memory.Serve(t, second))
			if err := test.call(t.Context(), c); second.requests.Load() > 0 {
				t.Fatalf("the first call was sent again: %v", err)
			}
			err := test.call(t.Context(), c)
			if got := second.requests.Load() > 0; got != test.isAvoided {
				t.Errorf("the next call went to the other endpoint: %t, want %t (%v)", got, test.isAvoided, err)
			}
		})
	}
}

// A node that is cut off answers these calls with what it knew before. Commands that wait for a
// split or a move would never see its end.
func TestStateOfTheClusterComesFromAReadyEndpoint(t *testing.T) {
	for name, call := range map[string]func(context.Context, *Client) error{
		"table":  func(ctx context.Context, c *Client) error { return errorOf(c.Table(ctx)) },
		"plan":   func(ctx context.Context, c *Client) error { return errorOf(c.Plan(ctx)) },
		"status": func(ctx context.Context, c *Client) error { return errorOf(c.ClusterStatus(ctx)) },
	} {
		runInVirtualTime(t, name, func(t *testing.T) {
			c, endpoints := threeEndpoints(t)
			for i := range endpoints {
				endpoints[i].servesTable = name == "table"
			}
			for i := range endpoints {
				if err := call(t.Context(), c); err != nil || endpoints[i].requests.Load() != 1 {
					t.Fatalf("endpoint %d did not get the call: %v", i, err)
				}
				endpoints[i].isNotReady.Store(true)
			}
			if err := call(t.Context(), c); err != nil {
				t.Errorf("no answer when no endpoint is ready: %v", err)
			}
		})
	}
}

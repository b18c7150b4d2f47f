//go:build go1.25

package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

// serveBatches is serve with a known slot table. Keys that end in z have a shard of their own.
func serveBatches(t *testing.T, change func(*Config), steps ...http.HandlerFunc) (*Client, *script) {
	c, s := serve(t, change, steps...)
	table := &wire.Table{Epoch: 3, SlotFunction: "last-byte", Slots: make([]wire.Shard, 256)}
	table.Slots['z'] = 1
	c.routes.table.current.Store(table)
	c.batcher.maxWait, c.config.Timeout, c.config.AttemptTimeout = time.Hour, time.Hour, time.Hour
	return c, s
}

func waitUntil(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for ctx := testContext(t); !holds(); {
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			t.Fatal("waited in vain for", what)
		}
	}
}

func (s *script) waitFor(t *testing.T, requests int) {
	t.Helper()
	waitUntil(t, fmt.Sprint(requests, " requests"), func() bool { return len(s.requests()) == requests })
}

func (c *Client) queuedCalls() (n int) {
	c.batcher.mu.Lock()
	defer c.batcher.mu.Unlock()
	for _, q := range c.batcher.queues {
		if q.open != nil {
			n += len(q.open.calls)
		}
	}
	return n
}

// queuePut begins a put and returns when it waits in a batch.
func queuePut(ctx context.Context, t *testing.T, c *Client, key string, list ...Option) <-chan error {
	t.Helper()
	before, ended := c.queuedCalls(), make(chan error, 1)
	go func() {
		_, err := c.Put(ctx, key, nil, list...)
		ended <- err
	}()
	waitUntil(t, "a queued put", func() bool { return c.queuedCalls() > before })
	return ended
}

func wantEnd(t *testing.T, ended <-chan error, want error) {
	t.Helper()
	if err := <-ended; !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

// autoBatchReply answers a batch with these codes, "" for success, and without the last line.
func autoBatchReply(codes ...wire.Code) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		for i, code := range codes {
			result := wire.BatchResult{Index: i, Status: http.StatusOK, Outcome: wire.Applied}
			if p := wire.NewProblem(code, ""); code != "" {
				result.Status, result.Outcome, result.Problem = p.Status, p.Outcome, &p
			}
			_, _ = w.Write(new(wire.ResultEncoder).AppendLine(nil, &result))
		}
	}
}

func heldUntil(release <-chan struct{}, step http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-release:
			step(w, r)
		case <-r.Context().Done():
		}
	}
}

func TestCallsWaitOnlyForTheirOwnQueue(t *testing.T) {
	release, ctx := make(chan struct{}), testContext(t)
	c, s := serveBatches(t, nil, heldUntil(release, done(200)), heldUntil(nil, nil), done(200), value("v"),
		autoBatchReply("", ""))
	for range queueDepth {
		go c.Put(ctx, "slow", nil)
	}
	s.waitFor(t, queueDepth)
	a, b := queuePut(ctx, t, c, "a"), queuePut(ctx, t, c, "b")
	_, otherShard := c.Put(ctx, "z", nil)
	_, read := c.Get(ctx, "a")
	close(release)
	if err := errors.Join(otherShard, read, <-a, <-b); err != nil || len(s.requests()) != 5 {
		t.Fatal(err, s.requests())
	}
}

func TestRequestsThatHangHoldNobodyUp(t *testing.T) {
	for _, disabled := range []bool{false, true} {
		c, s := serveBatches(t, func(c *Config) { c.DisableAutoBatch = disabled }, heldUntil(nil, nil))
		if !disabled {
			c.batcher.maxWait = maxBatchWait
		}
		for i := range 3 * queueDepth { // nor does a get share a request that was sent before it began
			go c.Get(t.Context(), "a")
			s.waitFor(t, i+1)
		}
	}
}

func TestCancelledCallsOfABatch(t *testing.T) {
	connect, answer := make(chan struct{}), make(chan struct{})
	c, s := serveBatches(t, func(c *Config) {
		c.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			<-connect
			return dialTCP(ctx, address)
		}
	}, heldUntil(answer, autoBatchReply(wire.CodeForbidden, "")))
	c.QueueAlways()
	begin := func(key string) func(want error) {
		ctx, cancel := context.WithCancel(testContext(t))
		ended := queuePut(ctx, t, c, key)
		return func(want error) {
			cancel()
			wantEnd(t, ended, want)
		}
	}
	cancelQueued, cancelDialing, cancelSent := begin("withdrawn1"), begin("withdrawn2"), begin("sent")
	patient := queuePut(testContext(t), t, c, "patient")
	cancelQueued(ErrNotApplied)
	c.SendQueued()
	cancelDialing(ErrNotApplied)
	close(connect)
	s.waitFor(t, 1)
	cancelSent(ErrUnknownOutcome)
	close(answer)
	wantEnd(t, patient, nil)
	if body := s.requests()[0].body; strings.Contains(body, "withdrawn") {
		t.Errorf("a call that was not applied was sent: %s", body)
	}
}

func TestEachCallOfABatchHasItsOwnOutcome(t *testing.T) {
	for name, test := range map[string]struct {
		reply    http.HandlerFunc
		want     [2]error
		requests int
	}{
		"one is forbidden": {autoBatchReply(wire.CodeForbidden, ""), [2]error{ErrNotAllowed, nil}, 1},
		"one must go alone": {
			autoBatchReply(wire.CodeSendAlone, wire.CodeUnknownOutcome), [2]error{nil, ErrUnknownOutcome}, 2,
		},
		"the reply is cut":   {autoBatchReply(""), [2]error{nil, ErrUnknownOutcome}, 1},
		"the reply is lost":  {hangUp, [2]error{ErrUnknownOutcome, ErrUnknownOutcome}, 1},
		"a proxy refuses it": {bare(http.StatusRequestEntityTooLarge), [2]error{}, 3},
		"a proxy gives up":   {bare(http.StatusRequestTimeout), [2]error{ErrUnknownOutcome, ErrUnknownOutcome}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			c, s := serveBatches(t, func(c *Config) { c.Retry.MaxAttempts = 1 }, test.reply, done(200))
			c.QueueAlways()
			a, b := queuePut(testContext(t), t, c, "a"), queuePut(testContext(t), t, c, "b")
			c.SendQueued()
			wantEnd(t, a, test.want[0])
			wantEnd(t, b, test.want[1])
			s.waitFor(t, test.requests)
		})
	}
}

func TestCallsOfALostBatchAreRepeatedWithTheirIDs(t *testing.T) {
	c, s := serveBatches(t, nil, hangUp, autoBatchReply(""), hangUp, autoBatchReply(""))
	c.QueueAlways()
	for i, options := range [][]Option{nil, {IdempotencyKey("once")}} {
		ended := queuePut(testContext(t), t, c, "a", options...)
		waitUntil(t, "the repeat", func() bool {
			c.SendQueued()
			return len(s.requests()) == 2*i+2
		})
		wantEnd(t, ended, nil)
		first, again := s.requests()[2*i].body, s.requests()[2*i+1].body
		if first != again || !strings.Contains(first, []string{`"write_id"`, `"idempotency_key"`}[i]) {
			t.Errorf("sent %s, and then %s", first, again)
		}
	}
}

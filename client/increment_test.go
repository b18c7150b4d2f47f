//go:build go1.25

package client

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

func TestIncrementReturnsTheSumOrItsOutcome(t *testing.T) {
	cut := func(w http.ResponseWriter, r *http.Request) { // "12" of "123"
		w.Header().Set("Content-Length", "3")
		value("12")(w, r)
	}
	expiring := func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(wire.HeaderExpiresIn, "1.250")
		value("-3")(w, r)
	}
	key := IdempotencyKey("i")
	tests := map[string]struct {
		options []Option
		steps   []http.HandlerFunc
		sum     int64
		outcome wire.Outcome
		sent    int
	}{
		"sum":                        {nil, []http.HandlerFunc{expiring}, -3, wire.Applied, 1},
		"no reply":                   {nil, []http.HandlerFunc{hangUp, value("123")}, 123, wire.Applied, 2},
		"no reply, with a key":       {[]Option{key}, []http.HandlerFunc{hangUp, value("123")}, 123, wire.Applied, 2},
		"the sum is cut":             {nil, []http.HandlerFunc{cut, value("123")}, 123, wire.Applied, 2},
		"the sum is cut, with a key": {[]Option{key}, []http.HandlerFunc{cut, value("123")}, 123, wire.Applied, 2},
		"no number":                  {nil, []http.HandlerFunc{problem(wire.CodeNotANumber)}, 0, wire.NotApplied, 1},
		"a key proves that it is none": {
			[]Option{key}, []http.HandlerFunc{hangUp, problem(wire.CodeNotANumber)}, 0, wire.NotApplied, 2,
		},
		"nor is it in range": {
			[]Option{key}, []http.HandlerFunc{hangUp, problem(wire.CodeNumberRange)}, 0, wire.NotApplied, 2,
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, s := serve(t, nil, test.steps...)
			sum, written, err := c.Increment(testContext(t), "k", -5, test.options...)
			if sum != test.sum || OutcomeOf(err) != test.outcome || (err == nil) != (test.sum != 0) ||
				len(s.requests()) != test.sent {
				t.Errorf("sum %d after %d requests: %v", sum, len(s.requests()), err)
			}
			if r := s.requests()[0]; r.method+" "+r.uri != "POST /v1/kv/k/increment?by=-5" {
				t.Errorf("%s %s", r.method, r.uri)
			}
			if name == "sum" && (written.ExpiresIn != 1250*time.Millisecond || written.Revision != 7) {
				t.Errorf("%+v", written)
			}
		})
	}
}

func TestBadTTLIsRefused(t *testing.T) {
	c, s := serve(t, nil, done(200))
	ctx := testContext(t)
	for name, do := range map[string]func(d time.Duration) error{
		"put": func(d time.Duration) error {
			_, err := c.Put(ctx, "k", nil, TTL(d))
			return err
		},
		"increment": func(d time.Duration) error {
			_, _, err := c.Increment(ctx, "k", 1, TTL(d))
			return err
		},
		"expiry": func(d time.Duration) error {
			_, err := c.SetExpiry(ctx, "k", d)
			return err
		},
		"delete": func(d time.Duration) error {
			_, err := c.Delete(ctx, "k", TTL(time.Minute))
			return err
		},
	} {
		for _, d := range []time.Duration{-time.Second, time.Microsecond, wire.MaxTTL + 1, 0} {
			if d == 0 && name == "expiry" {
				continue // removes it
			}
			if err := do(d); !errors.Is(err, ErrInvalidRequest) || !errors.Is(err, ErrNotApplied) {
				t.Errorf("%s with %s: %v", name, d, err)
			}
		}
	}
	if len(s.requests()) > 0 {
		t.Errorf("%d requests were sent", len(s.requests()))
	}
}

func TestReadsTellExpiry(t *testing.T) {
	c, _ := serve(t, nil, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(wire.HeaderExpiresIn, "0.007")
		value("v")(w, r)
	}, value(`{"key":"a","value":"","revision":1,"ttl_ms":7}`+"\n"+`{"complete":true,"count":1}`+"\n"))
	if item, err := c.Get(testContext(t), "a"); err != nil || item.ExpiresIn != 7*time.Millisecond {
		t.Errorf("%+v %v", item, err)
	}
	listed := 0
	for item, err := range c.List(testContext(t), ListOptions{}) {
		if listed++; err != nil || item.ExpiresIn != 7*time.Millisecond {
			t.Errorf("%+v %v", item, err)
		}
	}
	if listed != 1 {
		t.Errorf("%d keys", listed)
	}
}

func TestDeletePrefix(t *testing.T) {
	part := value(`{"deleted":5000,"complete":false,"problem":{"code":"overloaded"}}`)
	c, s := serve(t, nil, part, hangUp, part, value(`{"deleted":7,"complete":true}`))
	var seen []uint64
	deleted, err := c.DeletePrefix(testContext(t), "user:&", func(n uint64) { seen = append(seen, n) })
	if deleted != 10007 || err != nil || len(seen) != 2 || seen[1] != 10000 {
		t.Errorf("%d deleted, %v: %v", deleted, seen, err)
	}
	for _, r := range s.requests() {
		if r.method+" "+r.uri != "DELETE /v1/kv?prefix=user%3A%26" {
			t.Errorf("%s %s", r.method, r.uri)
		}
	}
	c, _ = serve(t, nil, part, problem(wire.CodeDiskFull))
	if deleted, err := c.DeletePrefix(testContext(t), "a", nil); deleted != 5000 || !errors.Is(err, ErrStorageFull) ||
		errors.Is(err, ErrNotApplied) {
		t.Errorf("%d deleted: %v", deleted, err)
	}
	c, s = serve(t, nil, value("<html>"))
	if _, err := c.DeletePrefix(context.Background(), "", nil); !errors.Is(err, ErrInvalidRequest) ||
		len(s.requests()) > 0 {
		t.Errorf("without a prefix: %v", err)
	}
	if _, err := c.DeletePrefix(testContext(t), "a", nil); !errors.Is(err, ErrUnknownOutcome) {
		t.Errorf("from another server: %v", err)
	}
}

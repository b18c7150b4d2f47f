//go:build go1.25

package client

import (
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
)

func onlyError[T any](_ T, err error) error { return err }

func TestOptionsThatWouldBeIgnoredAreRefused(t *testing.T) {
	c, s := serve(t, nil, done(200))
	ctx, puts := testContext(t), []Op{OpPut("k", nil)}
	transaction := Transaction{Then: puts}
	watch := func(o WatchOptions) (err error) {
		for _, err = range c.Watch(ctx, o) {
			break
		}
		return err
	}
	for name, err := range map[string]error{
		"transaction with a condition":              onlyError(c.Transact(ctx, transaction, IfRevision(7))),
		"transaction with a TTL":                    onlyError(c.Transact(ctx, transaction, TTL(time.Minute))),
		"batch with a bound":                        onlyError(c.Batch(ctx, puts, Min(0))),
		"batch with older data":                     onlyError(c.Batch(ctx, puts, MaxStale(time.Minute))),
		"batch with one key for all":                onlyError(c.Batch(ctx, puts, IdempotencyKey("a"))),
		"put with an empty idempotency key":         onlyError(c.Put(ctx, "k", nil, IdempotencyKey(""))),
		"transaction with an empty idempotency key": onlyError(c.Transact(ctx, transaction, IdempotencyKey(""))),
		"update if absent":                          onlyError(c.Update(ctx, "k", nil, IfAbsent())),
		"create at a revision":                      onlyError(c.Create(ctx, "k", nil, IfRevision(7))),
		"two revisions":                             onlyError(c.CompareAndSet(ctx, "k", nil, 7, IfRevision(8))),
		"get with two conditions":                   onlyError(c.Get(ctx, "k", IfRevision(7), IfChanged(7))),
		"get with a TTL":                            onlyError(c.Get(ctx, "k", TTL(time.Minute))),
		"expiry with a TTL":                         onlyError(c.SetExpiry(ctx, "k", 0, TTL(time.Minute))),
		"deadline with another": onlyError(c.SetDeadline(ctx, "k", time.Now(),
			ExpiresAt(time.Now()))),
		"watch of key and prefix": watch(WatchOptions{Key: "k", Prefix: "p"}),
		"watch of prefix and all": watch(WatchOptions{Prefix: "p", AllKeys: true}),
	} {
		if e, ok := err.(*Error); !ok || e.Code != wire.CodeInvalidRequest || e.Outcome != wire.NotApplied {
			t.Errorf("%s: %v", name, err)
		}
	}
	if sent := len(s.requests()); sent > 0 {
		t.Errorf("%d requests were sent", sent)
	}
}

func TestIfPresentKeepsTheRevision(t *testing.T) {
	for _, list := range [][]Option{{IfRevision(7), IfPresent()}, {IfPresent(), IfRevision(7)}} {
		c, s := serve(t, nil, done(200))
		if _, err := c.Update(testContext(t), "k", nil, list...); err != nil {
			t.Fatal(err)
		}
		if got := s.requests()[0].header.Get("If-Match"); got != `"7"` {
			t.Errorf("If-Match: %s", got)
		}
	}
}

func TestMaxStaleAloneMakesReadsBounded(t *testing.T) {
	c, s := serve(t, func(c *Config) { c.MaxStale = time.Minute }, lines(false, end(0, "")))
	for i, test := range []struct {
		options ListOptions
		want    string
	}{{ListOptions{}, "max_stale=1m0s"}, {ListOptions{MaxStale: time.Second}, "max_stale=1s"}} {
		_, err := c.Count(testContext(t), test.options)
		if got := s.requests()[i].uri; err != nil || !strings.Contains(got, test.want) {
			t.Errorf("got %s, want %s: %v", got, test.want, err)
		}
	}
}

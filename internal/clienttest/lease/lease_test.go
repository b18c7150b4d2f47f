package lease_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/lease"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func connect(t *testing.T) *client.Client {
	t.Helper()
	return testcluster.Connect(t, testcluster.StartInMemory(t))
}

func grant(t *testing.T, c *client.Client) *lease.Lease {
	t.Helper()
	l, err := lease.Grant(t.Context(), c, "", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// TestKeysGoTogether: while the lease lives, all its keys do. Then a watcher sees all of them go.
func TestKeysGoTogether(t *testing.T) { memnet.Test(t, testKeysGoTogether) }

func testKeysGoTogether(t *testing.T) {
	c, ctx := connect(t), t.Context()
	for _, way := range []string{"end", "expire"} {
		l, err := lease.Grant(ctx, c, "", time.Second)
		if err != nil {
			t.Fatal(err)
		}
		const keys = 5 // in two shards
		for i := range keys {
			if err := l.Put(ctx, fmt.Sprint(way, i), []byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		if err := l.KeepAlive(ctx); err != nil {
			t.Fatal(err)
		}
		wanted, gone := wire.EventDeleted, 0
		if way == "expire" {
			wanted = wire.EventExpired
		}
		for event, err := range c.Watch(ctx, client.WatchOptions{Prefix: way}) {
			if err != nil {
				t.Fatal(err)
			}
			if event.Kind == wire.EventReady && way == "end" {
				if err := l.End(ctx); err != nil {
					t.Fatal(err)
				}
			}
			if event.Kind == wanted {
				gone++
			}
			if gone == keys {
				break
			}
		}
		for name, call := range map[string]func() error{
			"keep alive": func() error { return l.KeepAlive(ctx) }, "end": func() error { return l.End(ctx) },
			"put": func() error { return l.Put(ctx, way+"later", nil) },
		} {
			if err := call(); !errors.Is(err, lease.ErrEnded) {
				t.Errorf("%s: %s: %v", way, name, err)
			}
		}
		if _, err := c.Get(ctx, way+"later"); !errors.Is(err, client.ErrNotFound) {
			t.Errorf("%s: a key was stored under a lease that had ended: %v", way, err)
		}
	}
}

// TestLeaseIsBounded: a full lease can be renewed and ended.
func TestLeaseIsBounded(t *testing.T) { memnet.Test(t, testLeaseIsBounded) }

func testLeaseIsBounded(t *testing.T) {
	c, ctx := connect(t), t.Context()
	l := grant(t, c)
	for i := range lease.MaxKeys {
		if err := l.Put(ctx, fmt.Sprint("key", i), nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Put(ctx, "more", nil); !errors.Is(err, lease.ErrFull) {
		t.Errorf("one key too many: %v", err)
	}
	if err := errors.Join(l.KeepAlive(ctx), l.End(ctx)); err != nil {
		t.Errorf("a full lease: %v", err)
	}
	for item, err := range c.List(ctx, client.ListOptions{}) {
		t.Errorf("left after the end: %s, %v", item.Key, err)
	}
	if _, err := lease.Grant(ctx, c, "", -time.Second); err == nil {
		t.Error("a lease with a negative time was granted")
	}
}

func TestLateKeyDoesNotOutliveTheLease(t *testing.T) {
	memnet.Test(t, testLateKeyDoesNotOutliveTheLease)
}

func testLateKeyDoesNotOutliveTheLease(t *testing.T) {
	c, ctx := connect(t), t.Context()
	l, err := lease.Grant(ctx, c, "", 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	time.Sleep(8 * time.Second) // virtual time
	if err := l.Put(ctx, "late", nil); err != nil {
		t.Fatal(err)
	}
	if item, err := c.Get(ctx, "late"); err != nil || (item.ExpiresIn-2*time.Second).Abs() > 100*time.Millisecond {
		t.Errorf("the lease has 2s left, and its key %v: %v", item.ExpiresIn, err)
	}
}

func TestLostComesBeforeTheLeaseExpires(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		l, err := lease.Grant(t.Context(), connect(t), "", 10*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second) // virtual time
		renewed := time.Now()
		if err := l.KeepAlive(t.Context()); err != nil {
			t.Fatal(err)
		}
		if <-l.Lost(); time.Since(renewed) != 9*time.Second {
			t.Error("the lease is lost after", time.Since(renewed))
		}
	})
}

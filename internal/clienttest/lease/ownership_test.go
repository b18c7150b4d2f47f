package lease_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/lease"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/network"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// mustBeForeign fails unless a key has a value and does not expire.
func mustBeForeign(t *testing.T, c *client.Client, key, value string) {
	t.Helper()
	item, err := c.Get(t.Context(), key)
	if err != nil || string(item.Value) != value || item.ExpiresIn != 0 {
		t.Errorf("%s is %.20q and expires in %s, want %q without expiry: %v",
			key, item.Value, item.ExpiresIn, value, err)
	}
}

func mustReport(t *testing.T, err error, keys ...string) {
	t.Helper()
	var lost *lease.LostError
	if !errors.As(err, &lost) || !slices.Equal(lost.Keys, keys) {
		t.Errorf("got %v, want that %q are lost", err, keys)
	}
}

func TestRefusedPutAttachesNothing(t *testing.T) {
	c, ctx := connect(t), t.Context()
	if _, err := c.Put(ctx, "settings", []byte("precious")); err != nil {
		t.Fatal(err)
	}
	l := grant(t, c)
	if err := l.Put(ctx, "settings", make([]byte, 2<<20)); !errors.Is(err, client.ErrTooLarge) {
		t.Fatal(err)
	}
	if err := l.KeepAlive(ctx); err != nil {
		t.Error(err)
	}
	mustBeForeign(t, c, "settings", "precious")
	if err := l.End(ctx); err != nil {
		t.Error(err)
	}
	mustBeForeign(t, c, "settings", "precious")
}

// TestLostKeysAreReportedAndLeftAlone: the others write the same value as the lease, too.
func TestLostKeysAreReportedAndLeftAlone(t *testing.T) {
	c, ctx := connect(t), t.Context()
	other := grant(t, c)
	for name, take := range map[string]func(key string) error{
		"deleted": func(key string) error {
			_, err := c.Delete(ctx, key)
			return err
		},
		"written": func(key string) error {
			_, err := c.Put(ctx, key, []byte("x"))
			return err
		},
		"another lease": func(key string) error { return other.Put(ctx, key, []byte("x")) },
	} {
		for _, asked := range []bool{true, false} {
			l, key := grant(t, c), fmt.Sprint(name, asked)
			err := errors.Join(l.Put(ctx, key, []byte("x")), l.Put(ctx, "kept", []byte("x")), take(key))
			if err != nil {
				t.Fatal(err)
			}
			before, _ := c.Get(ctx, key)
			if asked {
				mustReport(t, l.KeepAlive(ctx), key)
				if err := l.KeepAlive(ctx); err != nil {
					t.Errorf("%s: reported twice: %v", key, err)
				}
			}
			if err := l.End(ctx); err != nil {
				t.Errorf("%s: %v", key, err)
			}
			if after, _ := c.Get(ctx, key); after.Revision != before.Revision {
				t.Errorf("%s: the lease changed a key that it had lost", key)
			}
			if _, err := c.Get(ctx, "kept"); !errors.Is(err, client.ErrNotFound) {
				t.Errorf("%s: the lease has ended, but its other key is there: %v", key, err)
			}
		}
	}
	if err := errors.Join(other.KeepAlive(ctx), other.End(ctx)); err != nil {
		t.Errorf("the other lease lost its keys: %v", err)
	}
}

// replyLoser loses the reply to the next request whose path begins with path.
type replyLoser struct{ path atomic.Pointer[string] }

func (l *replyLoser) lose(path string) { l.path.Store(&path) }

func (l *replyLoser) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := network.Dial(ctx, address)
	return &losingConn{Conn: conn, loser: l}, err
}

type losingConn struct {
	net.Conn
	loser *replyLoser
	loses atomic.Bool
}

func (c *losingConn) Write(b []byte) (int, error) {
	path := c.loser.path.Load()
	if path != nil && bytes.HasPrefix(b, []byte("POST "+*path)) && c.loser.path.CompareAndSwap(path, nil) {
		c.loses.Store(true)
	}
	return c.Conn.Write(b)
}

func (c *losingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.loses.Load() {
		_ = c.Conn.Close()
		return 0, net.ErrClosed
	}
	return n, err
}

// TestLostRepliesLoseNoKeys: after a lost reply the lease still knows which keys are its own. If
// the client does not repeat the request, the next call finds out.
func TestLostRepliesLoseNoKeys(t *testing.T) {
	url, ctx := testcluster.Start(t), t.Context()
	for name, attempts := range map[string]int{"repeated": 0, "not repeated": 1} {
		for _, path := range []string{"/v1/txn", "/v1/kv/", "/v1/batch"} {
			t.Run(name+path, func(t *testing.T) {
				var replies replyLoser
				c := testcluster.Connect(t, client.Config{
					Endpoints: []string{url},
					Dial:      replies.dial,
					Retry:     client.RetryPolicy{MaxAttempts: attempts},
				})
				l := grant(t, c)
				check := func(err error) (again bool) {
					t.Helper()
					if replies.path.Load() != nil {
						t.Fatal("no reply was lost")
					}
					again = attempts == 1
					if again != errors.Is(err, client.ErrUnknownOutcome) || (!again && err != nil) {
						t.Fatal(err)
					}
					return again
				}
				put := func() error { return l.Put(ctx, "k", []byte("x")) }
				call := func() error { return l.KeepAlive(ctx) }
				if path == "/v1/txn" {
					call = put
				} else if err := put(); err != nil {
					t.Fatal(err)
				}
				replies.lose(path)
				if check(call()) && path == "/v1/txn" {
					if err := put(); err != nil {
						t.Fatal(err)
					}
				}
				if err := l.End(ctx); err != nil {
					t.Error(err)
				}
				if _, err := c.Get(ctx, "k"); !errors.Is(err, client.ErrNotFound) {
					t.Errorf("the lease has ended, but its key is there: %v", err)
				}
			})
		}
	}
}

// TestKeyOfUnknownPutIsNotTouched: it may be somebody else's, even with the same value.
func TestKeyOfUnknownPutIsNotTouched(t *testing.T) {
	var replies replyLoser
	c := testcluster.Connect(t, client.Config{
		Endpoints: []string{testcluster.Start(t)},
		Dial:      replies.dial,
		Retry:     client.RetryPolicy{MaxAttempts: 1},
	})
	l, ctx := grant(t, c), t.Context()
	replies.lose("/v1/txn")
	if err := l.Put(ctx, "k", []byte("x")); client.OutcomeOf(err) != wire.Unknown {
		t.Fatal(err)
	}
	if _, err := c.Put(ctx, "k", []byte("x")); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(l.KeepAlive(ctx), l.End(ctx)); err != nil {
		t.Error(err)
	}
	mustBeForeign(t, c, "k", "x")
}

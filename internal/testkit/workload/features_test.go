package workload

import (
	"bytes"
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// tappedConn lets a test see what a client sends, and change what it receives.
type tappedConn struct {
	net.Conn
	sent, received func([]byte)
}

func (c tappedConn) Write(b []byte) (int, error) {
	c.sent(b)
	return c.Conn.Write(b)
}

func (c tappedConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.received(b[:n])
	return n, err
}

// runFeatures runs features against a node without a secret, until ctx ends. It needs memnet.Test.
func runFeatures(ctx context.Context, t *testing.T, a Applications, tap tappedConn) {
	t.Helper()
	config := testcluster.StartInMemory(t)
	a.Endpoints = config.Endpoints
	a.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := config.Dial(ctx, address)
		return tappedConn{conn, tap.sent, tap.received}, err
	}
	if _, err := a.Run(ctx); err != nil {
		t.Error(err)
	}
}

// TestWrongRepliesBreakTheirPromise changes one text in all replies to another of the same length.
func TestWrongRepliesBreakTheirPromise(t *testing.T) {
	for _, test := range []struct {
		feature, right, wrong string
		promise               Promise
	}{
		{"writes", "201 Created", "200 Created", WriteResult},
		{"writes", "Expires-In:", "Expires-No:", ExpiryKept},
		{"batches", `"status":201`, `"status":200`, BatchOrder},
		{"repeats", "Replayed: true", "Replayed: none", ExactlyOnce},
		{"listings", `"cursor":`, `"curses":`, ListingExact},
		{"ranges", `"prefix":`, `"key"   :`, ListingRange},
		{"snapshot-listings", "series/000000002", "series/000000003", ListingSnapshot},
		{"races", `"succeeded":false`, `"succeeded":true `, TransactionIsolation},
		{"events", "event: deleted", "event: expired", WatchEvent},
		{"events", "event: deleted", "other: deleted", WatchOrder},
		{"http", "Etag:", "Atag:", ConditionalRead},
		{FeatureTokens, "", "", AccessPermissions}, // without a secret everybody may do everything
	} {
		memnet.Run(t, string(test.promise), func(t *testing.T) {
			features, err := FeaturesNamed([]string{test.feature})
			if err != nil {
				t.Fatal(err)
			}
			ctx, found := context.WithTimeout(t.Context(), time.Minute)
			defer found()
			broken := func(err error) {
				if b, _ := errors.AsType[*BrokenPromise](err); b.Promise == test.promise {
					found()
				}
			}
			falsify := func(b []byte) { copy(b, bytes.ReplaceAll(b, []byte(test.right), []byte(test.wrong))) }
			runFeatures(ctx, t, Applications{Features: features, Pause: 100 * time.Millisecond, Broken: broken},
				tappedConn{sent: func([]byte) {}, received: falsify})
			if ctx.Err() != context.Canceled {
				t.Errorf("%q in place of %q was not noticed", test.wrong, test.right)
			}
		})
	}
}

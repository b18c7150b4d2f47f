package clienttest

import (
	"errors"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func TestWatchShowsDeadlines(t *testing.T) { memnet.Test(t, testWatchShowsDeadlines) }

func testWatchShowsDeadlines(t *testing.T) {
	c := testcluster.Connect(t, testcluster.StartInMemory(t))
	at := time.Now().Add(time.Second).Truncate(time.Millisecond)
	if w, err := c.Put(t.Context(), "k", nil, client.ExpiresAt(at)); err != nil || !w.ExpiresAt.Equal(at) {
		t.Fatal(w, err)
	}
	for event, err := range c.Watch(t.Context(), client.WatchOptions{Key: "k"}) {
		if event.Kind == wire.EventReady {
			at = at.Add(time.Second)
			_, err = c.SetDeadline(t.Context(), "k", at)
		}
		if err != nil ||
			(event.Kind == wire.EventPut && (!event.Item.ExpiresAt.Equal(at) || event.Item.ExpiresIn <= 0)) {
			t.Fatal(event, err)
		}
		if event.Kind == wire.EventExpired {
			break
		}
	}
	if late := time.Since(at); late < 0 || late > 200*time.Millisecond {
		t.Errorf("the key expired %s after its deadline", late)
	}
}

// In a batch the zero time would mean that the key never expires.
func TestBadDeadlinesAreNotSent(t *testing.T) {
	c := testcluster.Connect(t, client.Config{
		Endpoints: []string{"http://127.0.0.1:1"},
		Dial:      new(memnet.Network).Dial,
		Timeout:   time.Second,
	})
	for i, options := range [][]client.Option{
		{client.ExpiresAt(time.Time{})},
		{client.ExpiresAt(time.Now()), client.TTL(time.Hour)},
	} {
		_, err := c.Put(t.Context(), "k", nil, options...)
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Code != wire.CodeInvalidRequest {
			t.Errorf("options %d: %v", i, err)
		}
	}
}

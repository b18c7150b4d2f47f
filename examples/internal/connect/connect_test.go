package connect

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func clientOf(t *testing.T, endpoints string) *client.Client {
	t.Helper()
	t.Setenv("KVORUM_ENDPOINT", endpoints)
	c, err := Client()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

func TestEndpointsComeFromTheEnvironment(t *testing.T) {
	c := clientOf(t, "http://127.0.0.1:1,"+strings.TrimPrefix(testcluster.Start(t), "http://"))
	if _, err := c.Get(t.Context(), "absent"); !errors.Is(err, client.ErrNotFound) {
		t.Error(err)
	}
}

func TestWatchSaysThatNoNodeRuns(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context()) // a deadline would end the attempts, too
	defer time.AfterFunc(20*time.Second, cancel).Stop()
	for event, err := range clientOf(t, "127.0.0.1:1").Watch(ctx, client.WatchOptions{Key: "k"}) {
		if err == nil {
			err = event.Cause // of the event "stale", which comes first
		}
		if !errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil {
			t.Error(err)
		}
	}
}

package main

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

func TestServiceIsRegisteredWhileItRuns(t *testing.T) { memnet.Test(t, testServiceIsRegistered) }

func testServiceIsRegistered(t *testing.T) {
	c := testcluster.Connect(t, testcluster.StartInMemory(t))
	wantKeys := func(when string, want error) {
		t.Helper()
		for _, key := range []string{"services:mail:address", "services:mail:since"} {
			if _, err := c.Get(t.Context(), key); !errors.Is(err, want) {
				t.Errorf("%s %s: %v, want %v", key, when, err, want)
			}
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- run(ctx, c, []string{"mail", "10.0.0.7:25"}, io.Discard) }()
	time.Sleep(2*ttl + time.Second) // of virtual time
	wantKeys("while the service runs", nil)
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	wantKeys("after its end", client.ErrNotFound)
}

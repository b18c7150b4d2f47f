//go:build go1.25

package lock

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client"
)

func (f *fakeCluster) wantFree(t *testing.T) {
	t.Helper()
	time.Sleep(5 * time.Second) // virtual time, in which all requests arrive
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.value != "" || f.mu.revision == 0 {
		t.Errorf("after %d changes the key has the value %q", f.mu.revision, f.mu.value)
	}
}

// TestAcquisitionInFlightIsReleased: the caller gives up while its creation travels.
func TestAcquisitionInFlightIsReleased(t *testing.T) {
	for _, want := range []error{context.Canceled, client.ErrClosed} {
		for _, isReplyLost := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				f := startFake(t, 1)
				if f.mu.slow = 200 * time.Millisecond; isReplyLost {
					f.mu.every, f.mu.replies = 100, 99
				}
				c, err := client.New(client.Config{
					Endpoints: []string{f.url},
					Retry:     client.RetryPolicy{MaxAttempts: 1}, // the fake cluster does not know write ids
					Dial:      f.network.Dial,
				})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				time.AfterFunc(time.Microsecond, func() {
					if want == client.ErrClosed {
						_ = c.Close()
					}
					cancel()
				})
				if _, err := Acquire(ctx, c, "k", Options{Unordered: true}); !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
				f.wantFree(t)
			})
		}
	}
}

func TestCloseReleasesTheLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFake(t, 1)
		c := f.connect(t, "a")
		l, err := Acquire(t.Context(), c, "k", Options{})
		if err != nil {
			t.Fatal(err)
		}
		_ = c.Close()
		select {
		case <-l.Lost():
		default:
			t.Error("the holder was not told")
		}
		f.wantFree(t)
		if err := l.Release(t.Context()); err != nil {
			t.Error("a deferred release:", err)
		}
	})
}

func TestReleaseWorksWithACancelledContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFake(t, 1)
		ctx, cancel := context.WithCancel(t.Context())
		l, err := Acquire(ctx, f.connect(t, "a"), "k", Options{})
		if cancel(); err != nil || l.Release(ctx) != nil {
			t.Fatal("the lock was not taken and released:", err)
		}
		f.wantFree(t)
	})
}

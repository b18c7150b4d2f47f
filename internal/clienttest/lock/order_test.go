package lock_test

import (
	"bytes"
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// hold waits for the lock "a", calls work, and releases the lock.
func hold(t *testing.T, c *client.Client, work func()) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	l, err := lock.Acquire(ctx, c, "a", lock.Options{})
	if err == nil {
		work()
		err = l.Release(ctx)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestWaitersThatAreGoneDoNotBlock(t *testing.T) {
	for name, test := range map[string]struct {
		dead  bool
		limit time.Duration
	}{"dead": {true, 6 * time.Second}, "given up": {false, time.Second}} {
		t.Run(name, func(t *testing.T) {
			memnet.Test(t, func(t *testing.T) {
				cluster := testcluster.StartInMemory(t)
				c, line := testcluster.Connect(t, cluster), &cutLine{open: cluster.Dial}
				other := testcluster.Connect(t, client.Config{Endpoints: cluster.Endpoints, Dial: line.dial})
				ctx, giveUp := context.WithCancel(t.Context())
				var waiting sync.WaitGroup
				hold(t, c, func() {
					for range 5 {
						waiting.Go(func() {
							_, err := lock.Acquire(ctx, other, "a", lock.Options{TTL: time.Hour})
							if !errors.Is(err, lock.ErrHeld) {
								t.Errorf("a waiter ends with %v", err)
							}
						})
						time.Sleep(100 * time.Millisecond)
					}
					if test.dead {
						line.cut()
					}
					giveUp()
				})
				released := time.Now()
				hold(t, c, func() {})
				if took := time.Since(released); took > test.limit {
					t.Errorf("the next one waits for %s", took)
				}
				waiting.Wait()
			})
		})
	}
}

// lossyConn loses the requests that delete a ticket.
type lossyConn struct{ net.Conn }

func (c lossyConn) Write(p []byte) (int, error) {
	if bytes.HasPrefix(p, []byte("DELETE ")) && bytes.Contains(p, []byte("queue")) {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// The lock could be lost during such a wait, and the caller would begin its work without it.
func TestAcquireDoesNotWaitForTheDeletionOfItsTicket(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		cluster := testcluster.StartInMemory(t)
		other := testcluster.Connect(t, client.Config{
			Endpoints: cluster.Endpoints,
			Dial: func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := cluster.Dial(ctx, address)
				return lossyConn{conn}, err
			},
		})
		var waiting sync.WaitGroup
		var acquired time.Time
		hold(t, testcluster.Connect(t, cluster), func() {
			waiting.Go(func() { hold(t, other, func() { acquired = time.Now() }) })
			time.Sleep(time.Second)
		})
		released := time.Now()
		waiting.Wait()
		if took := acquired.Sub(released); took > 500*time.Millisecond {
			t.Errorf("Acquire returns %s after the lock became free", took)
		}
	})
}

// TestClosedClientLeavesNoKeys: one client holds a lock, and waits for a lock of another client.
func TestClosedClientLeavesNoKeys(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		cluster := testcluster.StartInMemory(t)
		other, closing := testcluster.Connect(t, cluster), testcluster.Connect(t, cluster)
		hold(t, other, func() {
			if _, err := lock.Acquire(t.Context(), closing, "b", lock.Options{}); err != nil {
				t.Fatal(err)
			}
			waited := make(chan error, 1)
			go func() {
				_, err := lock.Acquire(context.Background(), closing, "a", lock.Options{})
				waited <- err
			}()
			time.Sleep(time.Second) // virtual time
			before, _ := other.Count(t.Context(), client.ListOptions{})
			_ = closing.Close()
			if after, err := other.Count(t.Context(), client.ListOptions{}); before != 3 || after != 1 {
				t.Errorf("%d keys before Close, and %d after it: %v", before, after, err)
			}
			if err := <-waited; !errors.Is(err, client.ErrClosed) {
				t.Error("the waiter:", err)
			}
		})
	})
}

package lock_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/lock"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// fenced is a counter that takes a write only with a token that is not lower than the last one. It
// stores "TOKEN COUNT".
type fenced struct{ *client.Client }

var errOldToken = errors.New("a later holder has written")

func (f fenced) increment(ctx context.Context, token uint64) error {
	item, err := f.Get(ctx, "counter")
	if err != nil {
		return err
	}
	var last, count uint64
	if _, err := fmt.Sscan(string(item.Value), &last, &count); err != nil {
		return err
	}
	if token < last {
		return errOldToken
	}
	// Without a condition: only the lock prevents that an increment is lost.
	_, err = f.Put(ctx, "counter", fmt.Append(nil, token, " ", count+1))
	return err
}

// TestWorkersCountUnderLock: many workers read a number and write the next one. One of them is cut
// off while it has the lock, so that it can't renew it. The others go on, and it can't write any
// more.
func TestWorkersCountUnderLock(t *testing.T) { memnet.Test(t, testWorkersCountUnderLock) }

func testWorkersCountUnderLock(t *testing.T) {
	cluster := testcluster.StartInMemory(t)
	c := testcluster.Connect(t, client.Config{Endpoints: cluster.Endpoints, Dial: cluster.Dial})
	if _, err := c.Put(t.Context(), "counter", []byte("0 0")); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	line := &cutLine{open: cluster.Dial}
	alone, err := client.New(client.Config{Endpoints: cluster.Endpoints, Dial: line.dial})
	if err != nil {
		t.Fatal(err)
	}
	defer alone.Close()
	paused, err := lock.Acquire(ctx, alone, "counter", lock.Options{TTL: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	line.cut()

	const workers, rounds = 8, 10
	var last atomic.Uint64
	last.Store(paused.Token())
	var working sync.WaitGroup
	for range workers {
		working.Go(func() {
			for range rounds {
				l, err := lock.Acquire(ctx, c, "counter", lock.Options{TTL: 10 * time.Second})
				if err != nil {
					t.Error(err)
					return
				}
				select {
				case <-paused.Lost():
				default:
					t.Error("the lock is taken before its last holder knows that it is lost")
				}
				if before := last.Swap(l.Token()); before >= l.Token() {
					t.Errorf("token %d after %d", l.Token(), before)
				}
				if err := (fenced{c}).increment(ctx, l.Token()); err != nil {
					t.Error(err)
				}
				if err := l.Release(ctx); err != nil {
					t.Error(err)
				}
			}
		})
	}
	working.Wait()
	if err := (fenced{c}).increment(ctx, paused.Token()); !errors.Is(err, errOldToken) {
		t.Errorf("a write of the first holder: %v", err)
	}
	item, err := c.Get(ctx, "counter")
	if want := fmt.Sprint(last.Load(), " ", workers*rounds); err != nil || string(item.Value) != want {
		t.Errorf("counted %q, want %q: %v", item.Value, want, err)
	}
}

// cutLine is a network that can be cut.
type cutLine struct {
	open  func(context.Context, string) (net.Conn, error)
	mu    sync.Mutex
	gone  bool
	conns []net.Conn
}

func (l *cutLine) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := l.open(ctx, address)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone {
		conn.Close()
		return nil, errors.New("the line is cut")
	}
	l.conns = append(l.conns, conn)
	return conn, nil
}

func (l *cutLine) cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gone = true
	for _, conn := range l.conns {
		conn.Close()
	}
}

// TestLockOfAnotherIsLeftAlone: who has lost a lock neither renews nor frees that of the next
// holder.
func TestLockOfAnotherIsLeftAlone(t *testing.T) { memnet.Test(t, testLockOfAnotherIsLeftAlone) }

func testLockOfAnotherIsLeftAlone(t *testing.T) {
	c := testcluster.Connect(t, testcluster.StartInMemory(t))
	first, err := lock.Acquire(t.Context(), c, "a", lock.Options{TTL: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Delete(t.Context(), "lock:a"); err != nil { // by hand
		t.Fatal(err)
	}
	second, err := lock.TryAcquire(t.Context(), c, "a", lock.Options{})
	if err != nil {
		t.Fatal(err)
	}
	<-first.Lost()
	if err := first.Release(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := lock.TryAcquire(t.Context(), c, "a", lock.Options{}); !errors.Is(err, lock.ErrHeld) {
		t.Errorf("the second holder has lost it: %v", err)
	}
	for name, test := range map[string]struct {
		l    *lock.Lock
		want bool
	}{"first": {first, false}, "second": {second, true}} {
		reply, err := c.Transact(t.Context(), client.Transaction{
			If:   []client.Comparison{test.l.Condition()},
			Then: []client.Op{client.OpPut("b", []byte(name))},
		})
		if err != nil || reply.Succeeded != test.want {
			t.Errorf("a transaction of the %s holder: %+v, %v", name, reply, err)
		}
	}
	if err := second.Release(t.Context()); err != nil {
		t.Error(err)
	}
	if third, err := lock.TryAcquire(t.Context(), c, "a", lock.Options{}); err != nil ||
		third.Release(t.Context()) != nil {
		t.Errorf("after the release: %v", err)
	}
}

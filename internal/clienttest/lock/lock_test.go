package lock_test

import (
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

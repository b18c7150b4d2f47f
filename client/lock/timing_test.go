//go:build go1.25

package lock

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// holders checks that nobody gets a lock before Lost of its last holder is closed, and that tokens
// grow.
type holders struct {
	t     *testing.T
	mu    sync.Mutex
	name  string // who has the lock; "": nobody
	token uint64
	count int
}

func (h *holders) enter(name string, l *Lock) {
	h.mu.Lock()
	defer h.mu.Unlock()
	select {
	case <-l.Lost(): // already when Acquire returned: nobody may use it
		return
	default:
	}
	if h.name != "" {
		h.t.Errorf("%s gets the lock while %s has it", name, h.name)
	}
	if l.Token() <= h.token {
		h.t.Errorf("%s has token %d after %d", name, l.Token(), h.token)
	}
	h.name, h.token = name, l.Token()
	h.count++
}

func (h *holders) leave(name string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.name == name {
		h.name = ""
	}
}

// TestOneHolderAtATime has a network that delays and loses requests and replies, and cuts off
// holders. Time is virtual: only the rules decide.
func TestOneHolderAtATime(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { runHolders(t, seed) }) })
	}
}

func runHolders(t *testing.T, seed uint64) {
	const workers = 4
	f := startFake(t, seed)
	f.mu.slow, f.mu.loss = time.Duration(seed%5)*500*time.Millisecond, float64(seed%4)*0.1
	h := &holders{t: t}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	var working sync.WaitGroup
	for i := range workers {
		name := fmt.Sprint("worker ", i)
		c, random := f.connect(t, name), rand.New(rand.NewPCG(seed, uint64(i)))
		working.Go(func() {
			for ctx.Err() == nil {
				l, err := Acquire(ctx, c, "k", Options{TTL: 5 * time.Second, Value: name})
				if err != nil {
					time.Sleep(time.Second)
					continue
				}
				h.enter(name, l)
				cut := random.IntN(3) == 0
				f.setCut(name, cut)
				select {
				case <-l.Lost():
				case <-time.After(time.Duration(random.IntN(12_000)) * time.Millisecond):
					if cut {
						<-l.Lost()
					}
				}
				h.leave(name)
				f.setCut(name, false)
				if err := l.Release(ctx); err != nil && f.mu.loss == 0 && ctx.Err() == nil {
					t.Errorf("%s can't release: %v", name, err)
				}
			}
		})
	}
	working.Wait()
	if h.count < 2 {
		t.Errorf("the lock was taken %d times in 5 minutes", h.count)
	}
}

// TestRenewalsKeepLockAndToken: the key gets new revisions, the holder keeps its token. Some
// replies to renewals are lost, so that the holder does not know the revision.
func TestRenewalsKeepLockAndToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFake(t, 1)
		f.mu.every = 5
		l, err := Acquire(t.Context(), f.connect(t, "a"), "k", Options{})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour)
		select {
		case <-l.Lost():
			t.Fatal("the lock was lost")
		default:
		}
		f.mu.Lock()
		if f.mu.every = 0; l.Token() != 1 || f.mu.revision < 600 {
			t.Errorf("token %d, revision %d", l.Token(), f.mu.revision)
		}
		f.mu.Unlock()
		if _, err := TryAcquire(t.Context(), f.connect(t, "b"), "k", Options{}); !errors.Is(err, ErrHeld) {
			t.Errorf("another one: %v", err)
		}
		if err := l.Release(t.Context()); err != nil || f.mu.value != "" {
			t.Errorf("after the release: %q, %v", f.mu.value, err)
		}
		<-l.Lost()
	})
}

// TestLostComesBeforeExpiry: holders are cut off at any moment, while replies come late.
func TestLostComesBeforeExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFake(t, 1)
		f.mu.slow = 2500 * time.Millisecond
		c := f.connect(t, "a")
		for i := range 200 {
			l, err := Acquire(t.Context(), c, "k", Options{TTL: 12 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			select {
			case <-l.Lost():
			case <-time.After(time.Duration(i) * 100 * time.Millisecond):
			}
			f.setCut("a", true)
			<-l.Lost()
			f.mu.Lock()
			if f.mu.value != l.value {
				t.Errorf("%d: the key had expired before the holder knew", i)
			}
			f.mu.Unlock()
			f.setCut("a", false)
		}
	})
}

// TestCreationWithoutReplyIsRecognized by its id, also with a client that can't repeat it.
func TestCreationWithoutReplyIsRecognized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFake(t, 1)
		f.mu.slow = 32 * time.Second // longer than the client waits
		done := make(chan *Lock)
		go func() {
			l, err := TryAcquire(t.Context(), f.connect(t, "a"), "k", Options{TTL: 5 * time.Minute})
			if err != nil {
				t.Error(err)
			}
			done <- l
		}()
		for range 300 {
			time.Sleep(time.Second)
			f.mu.Lock()
			if f.mu.value != "" {
				f.mu.slow = 0
			}
			f.mu.Unlock()
		}
		if l := <-done; l != nil {
			if err := l.Release(t.Context()); err != nil || l.Token() != 1 {
				t.Errorf("token %d: %v", l.Token(), err)
			}
		}
	})
}

// TestWaitingIsAnnounced: who waits in vain learns who has the lock, and does not ask again and
// again.
func TestWaitingIsAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startFake(t, 1)
		f.change(wire.EventPut, `{"value":"host-7","id":"x"}`, 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_, err := Acquire(ctx, f.connect(t, "a"), "k", Options{})
		if !errors.Is(err, ErrHeld) || !errors.Is(err, context.DeadlineExceeded) ||
			err.Error() != `lock "k": another process has the lock: host-7: context deadline exceeded` {
			t.Error(err)
		}
		if f.mu.writes != 1 {
			t.Errorf("%d attempts", f.mu.writes)
		}
	})
}

func TestBadOptionsAreRefused(t *testing.T) {
	c, err := client.New(client.Config{Endpoints: []string{"http://127.0.0.1:1"}})
	if err != nil {
		t.Fatal(err)
	}
	for name, o := range map[string]Options{
		"negative TTL": {TTL: -1},
		"short TTL":    {TTL: MinTTL - 1},
		"long TTL":     {TTL: wire.MaxTTL + 1},
		"value":        {Value: "\xff"},
	} {
		if l, err := Acquire(t.Context(), c, "k", o); l != nil || err == nil || errors.As(err, new(*client.Error)) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestLockWorksWithoutItsQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*queueTimeout)
		defer cancel()
		l, err := Acquire(ctx, startFake(t, 1).connect(t, "a"), "k", Options{})
		if err != nil || l.Release(ctx) != nil {
			t.Error(err)
		}
	})
}

// A queue that is slow to read may have waiters.
func TestShortDeadlineDoesNotSkipTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), queueTimeout/2)
		defer cancel()
		l, err := Acquire(ctx, startFake(t, 1).connect(t, "a"), "k", Options{})
		if err == nil {
			t.Fatal("the lock was taken; its release:", l.Release(ctx))
		}
		if errors.Is(err, client.ErrUnknownOutcome) {
			t.Error(err)
		}
	})
}

// TestKeyOfALock: clients in other languages must compute the same keys.
func TestKeyOfALock(t *testing.T) {
	for name, want := range map[string]string{
		"x":       "lock:x",
		"app:x":   "app:lock:x",
		"a/b:c/d": "a/b:c/lock:d",
		"app:":    "app:lock:",
	} {
		if got := new(Options).key(name); got != want {
			t.Errorf("%s has the key %s, want %s", name, got, want)
		}
	}
}

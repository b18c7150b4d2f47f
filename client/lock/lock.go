package lock

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/internal/deadline"
	"github.com/kvorum/kvorum/client/internal/namespace"
	"github.com/kvorum/kvorum/client/wire"
)

const (
	// DefaultTTL is the default of Options.TTL.
	DefaultTTL = 15 * time.Second
	// MinTTL is the shortest allowed TTL. A lock with this TTL tolerates only a few lost packets.
	MinTTL = 100 * time.Millisecond
)

// ErrHeld means that another process holds the lock, or is ahead in the queue of waiters.
var ErrHeld = errors.New("another process has the lock")

// Options configure a lock. All users of the same lock must use the same Prefix.
type Options struct {
	// TTL is how long the lock stays taken after its holder has died. Default DefaultTTL.
	TTL time.Duration
	// Value tells other processes who holds the lock, for example by a host name. It must be valid
	// UTF-8.
	Value string
	// If Prefix is not empty, the key of the lock is Prefix followed by the name. The package
	// comment describes the default key.
	Prefix string
	// Unordered makes the caller ignore the queue of waiters. This saves a listing, and is meant
	// for locks that nobody waits for.
	Unordered bool
}

func (o *Options) complete() error {
	if o.TTL == 0 {
		o.TTL = DefaultTTL
	}
	switch {
	case o.TTL < MinTTL || o.TTL > wire.MaxTTL:
		return fmt.Errorf("the TTL is %s: use one from %s to %d days", o.TTL, MinTTL, wire.MaxTTL/(24*time.Hour))
	case !utf8.ValidString(o.Value):
		return errors.New("the value is not valid UTF-8")
	}
	return nil
}

func (o *Options) key(name string) string {
	if o.Prefix != "" {
		return o.Prefix + name
	}
	prefix, base := namespace.Split(name)
	return prefix + "lock:" + base
}

// Lock is a lock that this process holds until the channel of Lost is closed. Its methods are safe
// for concurrent use.
type Lock struct {
	client *client.Client
	key    string
	ttl    time.Duration
	value  string // the value of the key: a Holder in JSON
	token  uint64
	valid  *deadline.Deadline // passes when the lock counts as lost

	stop     context.CancelFunc // ends the renewals
	renewing sync.WaitGroup     // tracks the goroutine that renews the lock
	leaving  sync.WaitGroup     // tracks the goroutine that deletes this caller's queue ticket
	forget   func()             // undoes the registration with client.Client.BeforeClose
	released atomic.Bool        // this process certainly no longer holds the lock

	// While the lock is being renewed, only the renewing goroutine uses these fields.
	revision uint64    // the key's revision after the last renewal that is known to have succeeded
	until    time.Time // the deadline that this renewal allows
}

// Acquire waits until it gets the lock or ctx ends. If ctx ends while another process holds the
// lock, the error matches both ErrHeld and the error of ctx. An error from the cluster is a
// *client.Error. If the outcome of that error is unknown, the lock may stay taken for the TTL
// although no process holds it.
//
// Waiters get the lock in order of arrival. If ctx ends or the client is closed, Acquire leaves the
// queue, and releases the lock if a request in flight has taken it. So Acquire may return up to 3 s
// after ctx has ended.
//
// Once Acquire has returned the lock, ctx no longer matters. The lock is renewed until Release is
// called or the client is closed.
func Acquire(ctx context.Context, c *client.Client, name string, o Options) (*Lock, error) {
	return acquire(ctx, c, name, o, true)
}

// TryAcquire is like Acquire, but returns ErrHeld at once if another process holds the lock or is
// waiting for it.
func TryAcquire(ctx context.Context, c *client.Client, name string, o Options) (*Lock, error) {
	return acquire(ctx, c, name, o, false)
}

func acquire(ctx context.Context, c *client.Client, name string, o Options, wait bool) (*Lock, error) {
	if err := o.complete(); err != nil {
		return nil, fmt.Errorf("lock %q: %w", name, err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	l, ended := &Lock{client: c, key: o.key(name), ttl: o.TTL}, make(chan struct{})
	defer close(ended)
	var err error
	l.forget, err = c.BeforeClose(func(closing context.Context) {
		cancel(client.ErrClosed)
		select {
		case <-ended:
		case <-closing.Done():
			return
		}
		if l.valid != nil {
			_ = l.release(closing) // if this fails, the lock expires
		}
	})
	if err != nil {
		return nil, fmt.Errorf("lock %q: %w", name, err)
	}
	a := &attempt{Lock: l, holder: o.Value, wait: wait, waiter: newWaiter(c, l.key, o)}
	err = a.take(ctx)
	l.leaving.Add(1)
	go func() { // deleting the ticket can take longer than the lock's TTL
		defer l.leaving.Done()
		a.waiter.leave(ctx)
	}()
	if err != nil {
		a.abandon(ctx)
		l.leaving.Wait()
		l.forget()
		return nil, fmt.Errorf("lock %q: %w", name, err)
	}
	l.startRenewals(ctx)
	return l, nil
}

// Token returns a fencing token: a number that is higher than the tokens of all earlier holders of
// this lock. It does not change while the lock is held.
func (l *Lock) Token() uint64 { return l.token }

// Condition returns a comparison that holds as long as this process has the lock. Include it in a
// transaction (client.Client.Transact) to prevent writes after the lock is lost.
func (l *Lock) Condition() client.Comparison {
	return client.ValueIs(l.key, []byte(l.value))
}

// Lost returns a channel that is closed when another process may soon get the lock. Unless the
// process was paused, a tenth of the TTL is then left to stop the work. Releasing the lock also
// closes the channel.
//
// Call Lost for each check instead of keeping the channel. Lost reads the clock, so its result is
// right even in the first moment after a pause of the process.
func (l *Lock) Lost() <-chan struct{} { return l.valid.Passed() }

// Release releases the lock. If it returns nil, this process certainly no longer holds the lock. If
// it returns an error, the lock becomes free after the TTL at the latest. Release keeps trying for
// 2 s after ctx has ended, so it can be deferred with the context of work that was cancelled.
func (l *Lock) Release(ctx context.Context) error {
	defer l.forget()
	ctx, cancel := outlast(ctx, cleanupTimeout)
	defer cancel()
	return l.release(ctx)
}

func (l *Lock) release(ctx context.Context) error {
	defer l.leaving.Wait() // wait until the queue ticket is deleted, because it would delay the next waiter
	l.valid.End()
	l.stop()
	l.renewing.Wait()
	if l.released.Load() {
		return nil
	}
	err := l.deleteKey(ctx)
	if err == nil {
		l.released.Store(true)
	}
	return err
}

// deleteKey deletes the key if it still has this lock's value.
func (l *Lock) deleteKey(ctx context.Context) error {
	for revision := l.revision; ; {
		_, err := l.client.Delete(ctx, l.key, client.IfRevision(revision))
		switch {
		case err == nil, errors.Is(err, client.ErrNotFound):
			return nil
		case !errors.Is(err, client.ErrPreconditionFailed) && !errors.Is(err, client.ErrUnknownOutcome):
			return err
		}
		current, failed := l.look(ctx) // a renewal whose reply was lost may have changed the revision
		if errors.Is(failed, errLost) {
			return nil
		}
		if failed != nil {
			return errors.Join(err, failed)
		}
		revision = current
	}
}

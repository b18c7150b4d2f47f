package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/kvorum/kvorum/client"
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
	lost   chan struct{}
	stop   context.CancelFunc // ends the renewals

	leaving sync.WaitGroup // tracks the goroutine that deletes this caller's queue ticket

	// Only the renewing goroutine uses these fields until lost is closed. After that they never
	// change.
	revision uint64    // the key's revision after the last renewal that is known to have succeeded
	until    time.Time // when the lock counts as lost unless it is renewed
}

// Acquire waits until it gets the lock or ctx ends. If ctx ends while another process holds the
// lock, the error matches both ErrHeld and the error of ctx. An error from the cluster is a
// *client.Error. If the outcome of that error is unknown, the lock may stay taken for the TTL
// although no process holds it.
//
// Waiters get the lock in order of arrival. Acquire may return up to 2 s after ctx has ended,
// because leaving the queue takes one more request.
//
// The lock is renewed until Release is called, even after ctx has ended.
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
	a := &attempt{
		Lock:   &Lock{client: c, key: o.key(name), ttl: o.TTL, lost: make(chan struct{})},
		holder: o.Value,
		wait:   wait,
	}
	a.waiter = newWaiter(c, a.key, o)
	err := a.create(ctx)
	for ctx.Err() == nil && (errors.Is(err, errLookAgain) || (wait && errors.Is(err, ErrHeld))) {
		if errors.Is(err, ErrHeld) {
			a.waiter.awaitTurn(ctx)
		}
		err = a.follow(ctx)
	}
	if errors.Is(err, ErrHeld) && ctx.Err() == nil {
		if item, e := a.client.Get(ctx, a.key); e == nil { // only to name the holder in the error
			err = fmt.Errorf("%w: %s", ErrHeld, describe(item.Value))
		}
	}
	if err != nil && ctx.Err() != nil && a.held != nil {
		err = fmt.Errorf("%w: %w", a.held, context.Cause(ctx))
	}
	if err != nil {
		a.waiter.leave(ctx)
		return nil, fmt.Errorf("lock %q: %w", name, err)
	}
	a.leaving.Add(1)
	go func() { // deleting the ticket can take longer than the lock's TTL
		defer a.leaving.Done()
		a.waiter.leave(ctx)
	}()
	keeping, stop := context.WithCancel(context.WithoutCancel(ctx))
	a.stop = stop
	go a.keep(keeping)
	return a.Lock, nil
}

// errLookAgain means that the state of the lock's key is unknown, so the caller must read it again
// with a new watch.
var errLookAgain = errors.New("the state of the lock is not known")

// attempt is a Lock that is not yet acquired.
type attempt struct {
	*Lock
	holder  string
	wait    bool
	waiter  *waiter
	held    error    // nil, or an ErrHeld that says who has the lock
	unknown []string // the values of earlier creations with an unknown outcome, which may still take effect
}

// create takes the lock if nobody has it and nobody is ahead in its queue, or returns ErrHeld.
func (a *attempt) create(ctx context.Context) error {
	if !a.waiter.isFirst(ctx) {
		a.held = ErrHeld
		return ErrHeld
	}
	a.value = newHolder(a.holder)
	begun := time.Now()
	written, err := a.client.Create(ctx, a.key, []byte(a.value), client.TTL(a.ttl))
	switch {
	case errors.Is(err, client.ErrPreconditionFailed) && a.wasCreatedLate(ctx):
		return errLookAgain
	case errors.Is(err, client.ErrPreconditionFailed):
		a.held = ErrHeld
		return ErrHeld
	case errors.Is(err, client.ErrUnknownOutcome) && ctx.Err() == nil:
		a.unknown = append(a.unknown, a.value)
		return fmt.Errorf("%w: %w", errLookAgain, err)
	case err != nil:
		return err
	}
	a.token, a.revision = written.Revision, written.Revision
	if a.until = a.deadline(begun); time.Until(a.until) > a.ttl/2 {
		return nil
	}
	return a.adopt(ctx, written.Revision) // the reply took so long that the lock must be renewed before it is used
}

// wasCreatedLate reports whether the key was created by one of this attempt's earlier requests,
// whose outcome was unknown.
func (a *attempt) wasCreatedLate(ctx context.Context) bool {
	if len(a.unknown) == 0 {
		return false
	}
	item, err := a.client.Get(ctx, a.key, client.Consistency(wire.Linearizable))
	return err == nil && slices.Contains(a.unknown, string(item.Value))
}

// adopt takes ownership of a key that this attempt created some time ago, by renewing it. It
// returns errLookAgain if the key has expired since.
func (a *attempt) adopt(ctx context.Context, revision uint64) error {
	a.token, a.revision, a.held = revision, revision, nil
	err := a.renew(ctx)
	if errors.Is(err, errLost) {
		return errLookAgain
	}
	return err
}

// follow watches the key, and tries to take the lock when it is free. It returns ErrHeld if the
// lock is held and the caller does not want to wait, or if another process gets there first. It
// returns errLookAgain if it must be called again.
func (a *attempt) follow(ctx context.Context) error {
	free := true
	for event, err := range a.client.Watch(ctx, client.WatchOptions{Key: a.key}) {
		switch {
		case errors.Is(err, client.ErrWatchGap):
			return fmt.Errorf("%w: %w", errLookAgain, err)
		case err != nil:
			return err
		case event.Kind == wire.EventPut:
			if slices.Contains(a.unknown, string(event.Item.Value)) {
				a.value = string(event.Item.Value)
				return a.adopt(ctx, event.Item.Revision)
			}
			free, a.held = false, fmt.Errorf("%w: %s", ErrHeld, describe(event.Item.Value))
			continue
		case event.Kind != wire.EventReady:
			free = true
		}
		if free {
			a.held = nil
			return a.create(ctx)
		}
		if !a.wait {
			return ErrHeld
		}
	}
	return errLookAgain
}

// Token returns a fencing token: a number that is higher than the tokens of all earlier holders of
// this lock. It does not change while the lock is held.
func (l *Lock) Token() uint64 { return l.token }

// Condition returns a comparison that holds as long as this process has the lock. Include it in a
// transaction (client.Client.Transact) to prevent writes after the lock is lost.
func (l *Lock) Condition() wire.Comparison {
	return wire.Comparison{Key: []byte(l.key), HasValue: true, Value: []byte(l.value)}
}

// Lost returns a channel that is closed when another process may soon get the lock. At that point
// at least a tenth of the TTL is left to stop the work. Release also closes the channel.
func (l *Lock) Lost() <-chan struct{} { return l.lost }

// Release releases the lock. If it returns nil, this process certainly no longer holds the lock. If
// it returns an error, the lock becomes free after the TTL at the latest. Pass a live context: if
// ctx has already ended, Release cannot delete the key.
func (l *Lock) Release(ctx context.Context) error {
	defer l.leaving.Wait() // wait until the queue ticket is deleted, because it would delay the next waiter
	l.stop()
	<-l.lost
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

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
	// MinTTL is the shortest TTL. It allows for only a few lost packets.
	MinTTL = 100 * time.Millisecond
)

// ErrHeld: another one has the lock, or is the next to get it.
var ErrHeld = errors.New("another one has the lock")

// Options change a lock. All who use the same lock must use the same Prefix.
type Options struct {
	// TTL is how long the lock stays taken after its holder has died. Default DefaultTTL.
	TTL time.Duration
	// Value tells others who has the lock, such as a host name. It is valid UTF-8.
	Value string
	// Prefix, unless empty, and the name of the lock are its key. The package comment has the
	// default.
	Prefix string
	// Unordered ignores the queue of waiters. It saves a listing, for locks that nobody waits for.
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

// Lock is a lock that this process has, or had until Lost was closed. Its methods may be called at
// the same time.
type Lock struct {
	client *client.Client
	key    string
	ttl    time.Duration
	value  string // of the key: a Holder
	token  uint64
	lost   chan struct{}
	stop   context.CancelFunc // ends the renewals

	leaving sync.WaitGroup // for the deletion of the ticket

	// Until lost is closed these belong to the goroutine that renews; then they never change.
	revision uint64    // of the key after the last renewal that is known
	until    time.Time // when the lock is lost without another renewal
}

// Acquire waits until it gets the lock, or until ctx ends: then the error is ErrHeld as well as
// that of ctx. An error of the cluster is a *client.Error. If its outcome is unknown, the lock may
// stay taken for the TTL although nobody has it.
//
// Waiters get the lock in order of arrival. Leaving their queue takes a request after ctx has
// ended, for 2 s at most.
//
// The lock is renewed until Release is called, also after ctx has ended.
func Acquire(ctx context.Context, c *client.Client, name string, o Options) (*Lock, error) {
	return acquire(ctx, c, name, o, true)
}

// TryAcquire is Acquire, but if another one has the lock or waits for it, it returns
// ErrHeld at once.
func TryAcquire(ctx context.Context, c *client.Client, name string, o Options) (*Lock, error) {
	return acquire(ctx, c, name, o, false)
}

func acquire(ctx context.Context, c *client.Client, name string, o Options, wait bool) (*Lock, error) {
	if err := o.complete(); err != nil {
		return nil, fmt.Errorf("lock %q: %w", name, err)
	}
	a := &attempt{Lock: &Lock{client: c, key: o.key(name), ttl: o.TTL, lost: make(chan struct{})}, holder: o.Value, wait: wait}
	a.waiter = newWaiter(c, a.key, o)
	err := a.create(ctx)
	for ctx.Err() == nil && (errors.Is(err, errLookAgain) || wait && errors.Is(err, ErrHeld)) {
		if errors.Is(err, ErrHeld) {
			a.waiter.awaitTurn(ctx)
		}
		err = a.follow(ctx)
	}
	if errors.Is(err, ErrHeld) && ctx.Err() == nil {
		if item, e := a.client.Get(ctx, a.key); e == nil { // only to say who has it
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
	go func() { // leaving the queue can take longer than the lock lasts
		defer a.leaving.Done()
		a.waiter.leave(ctx)
	}()
	keeping, stop := context.WithCancel(context.WithoutCancel(ctx))
	a.stop = stop
	go a.keep(keeping)
	return a.Lock, nil
}

// errLookAgain: what is in the key must be read from the beginning.
var errLookAgain = errors.New("the state of the lock is not known")

// attempt is a Lock that is not yet acquired.
type attempt struct {
	*Lock
	holder  string
	wait    bool
	waiter  *waiter
	held    error    // nil, or an ErrHeld that says who has the lock
	unknown []string // values of creations whose outcome is not known: they may come later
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
	return a.adopt(ctx, written.Revision) // the reply took long
}

// wasCreatedLate reports whether the key is from an earlier creation of this attempt.
func (a *attempt) wasCreatedLate(ctx context.Context) bool {
	if len(a.unknown) == 0 {
		return false
	}
	item, err := a.client.Get(ctx, a.key, client.Consistency(wire.Linearizable))
	return err == nil && slices.Contains(a.unknown, string(item.Value))
}

// adopt takes a key that this attempt has created some time ago. It returns errLookAgain if it has
// expired.
func (a *attempt) adopt(ctx context.Context, revision uint64) error {
	a.token, a.revision, a.held = revision, revision, nil
	err := a.renew(ctx)
	if errors.Is(err, errLost) {
		return errLookAgain
	}
	return err
}

// follow watches the key, and takes the lock when it is free. It returns ErrHeld if it shall not
// wait or another one comes first, or errLookAgain.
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

// Token is a fencing token: a number that is higher than those of all earlier holders of this lock,
// and does not change while the lock is held.
func (l *Lock) Token() uint64 { return l.token }

// Condition holds as long as this process has the lock. In a transaction (client.Client.Transact)
// it prevents writes that come too late.
func (l *Lock) Condition() wire.Comparison {
	return wire.Comparison{Key: []byte(l.key), HasValue: true, Value: []byte(l.value)}
}

// Lost is closed when another one may soon have the lock, and by Release. At least a tenth of the
// TTL is left then to stop the work.
func (l *Lock) Lost() <-chan struct{} { return l.lost }

// Release frees the lock. Without an error this process certainly does not have it any more. After
// an error it is free after the TTL at the latest. A context that has ended frees nothing.
func (l *Lock) Release(ctx context.Context) error {
	defer l.leaving.Wait() // a ticket that is left would delay the next waiter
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
		present, failed := l.look(ctx) // a renewal may have come between
		if errors.Is(failed, errLost) {
			return nil
		}
		if failed != nil {
			return errors.Join(err, failed)
		}
		revision = present
	}
}

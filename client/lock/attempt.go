package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

const (
	// creationGrace is how long a caller that has given up still waits for the reply to a creation.
	// A cancelled creation could take effect after the caller has looked for the key.
	creationGrace = time.Second
	// cleanupTimeout limits the deletion of the key after the caller's context has ended.
	cleanupTimeout = 2 * time.Second
)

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
	created []string // the values of all creations that took effect or may still take effect
}

// take returns nil when the caller has the lock and its context has not ended.
func (a *attempt) take(ctx context.Context) error {
	err := a.create(ctx)
	for ctx.Err() == nil && (errors.Is(err, errLookAgain) || (a.wait && errors.Is(err, ErrHeld))) {
		if errors.Is(err, ErrHeld) {
			a.waiter.awaitTurn(ctx)
		}
		err = a.follow(ctx)
	}
	ended := context.Cause(ctx)
	switch {
	case ended != nil && a.held != nil && err != nil:
		return fmt.Errorf("%w: %w", a.held, ended)
	case ended != nil && err == nil:
		return ended
	case ended != nil && !errors.Is(err, ended):
		return fmt.Errorf("%w: %w", err, ended)
	case errors.Is(err, ErrHeld):
		if item, failed := a.client.Get(ctx, a.key); failed == nil { // only to name the holder in the error
			return fmt.Errorf("%w: %s", ErrHeld, describe(item.Value))
		}
	}
	return err
}

// create takes the lock if nobody has it and nobody is ahead in its queue, or returns ErrHeld.
func (a *attempt) create(ctx context.Context) error {
	if !a.waiter.isFirst(ctx) {
		a.held = ErrHeld
		return ErrHeld
	}
	if err := context.Cause(ctx); err != nil {
		return err
	}
	a.value = newHolder(a.holder)
	begun := time.Now()
	creating, cancel := outlast(ctx, creationGrace)
	written, err := a.client.Create(creating, a.key, []byte(a.value), client.TTL(a.ttl))
	cancel()
	if client.OutcomeOf(err) != wire.NotApplied {
		a.created = append(a.created, a.value)
	}
	switch {
	case errors.Is(err, client.ErrPreconditionFailed) && a.wasCreatedLate(ctx):
		return errLookAgain
	case errors.Is(err, client.ErrPreconditionFailed):
		a.held = ErrHeld
		return ErrHeld
	case errors.Is(err, client.ErrUnknownOutcome) && ctx.Err() == nil:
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

// wasCreatedLate reports whether the key was created by one of this attempt's earlier requests.
func (a *attempt) wasCreatedLate(ctx context.Context) bool {
	if len(a.created) == 0 {
		return false
	}
	item, err := a.client.Get(ctx, a.key, client.Consistency(wire.Linearizable))
	return err == nil && slices.Contains(a.created, string(item.Value))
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
		case event.Kind == wire.EventStale:
			continue
		case event.Kind == wire.EventPut:
			if slices.Contains(a.created, string(event.Item.Value)) {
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

// abandon deletes the key if a creation of this failed attempt has taken effect. If that fails, the
// key expires.
func (a *attempt) abandon(ctx context.Context) {
	if len(a.created) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
	defer cancel()
	item, err := a.client.Get(ctx, a.key, client.Consistency(wire.Linearizable))
	if err == nil && slices.Contains(a.created, string(item.Value)) {
		a.value, a.revision = string(item.Value), item.Revision
		_ = a.deleteKey(ctx)
	}
}

// outlast returns a context that ends with the same cause as ctx, but later by grace.
func outlast(ctx context.Context, grace time.Duration) (context.Context, context.CancelFunc) {
	later, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		_ = pause(later, grace)
		cancel(context.Cause(ctx))
	})
	return later, func() {
		stop()
		cancel(nil)
	}
}

package lock

import (
	"context"
	"errors"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/internal/deadline"
	"github.com/kvorum/kvorum/client/wire"
)

// errLost means that the key that this Lock created is permanently gone.
var errLost = errors.New("the lock is lost")

// deadline returns the time until which the lock is held after a renewal that was sent at begun. It
// must not count from the reply, because the servers start the TTL at some moment between the
// request and the reply.
func (l *Lock) deadline(begun time.Time) time.Time { return begun.Add(l.ttl - l.ttl/10) }

// startRenewals makes a key that the caller has created a valid lock.
func (l *Lock) startRenewals(ctx context.Context) {
	l.valid = deadline.New(l.until)
	ctx, l.stop = context.WithCancel(context.WithoutCancel(ctx))
	l.renewing.Add(1)
	go func() {
		defer l.renewing.Done()
		defer l.stop()
		l.keep(ctx)
		if l.valid.End(); ctx.Err() == nil {
			l.forget() // the lock is lost, and the caller may never call Release
		}
	}()
}

// keep renews the lock until it is lost or ctx ends.
func (l *Lock) keep(ctx context.Context) {
	for {
		if pause(ctx, l.ttl/3) != nil {
			return
		}
		inTime, cancel := context.WithDeadline(ctx, l.valid.Time())
		err := l.renew(inTime)
		cancel()
		if err != nil {
			return
		}
		l.valid.Postpone(l.until)
	}
}

// renew tries to renew the lock until that succeeds, the lock is lost, or ctx ends.
func (l *Lock) renew(ctx context.Context) error {
	for {
		err := l.renewOnce(ctx)
		if err == nil || errors.Is(err, errLost) {
			return err
		}
		if pause(ctx, l.ttl/20) != nil {
			return err
		}
	}
}

// renewOnce makes one attempt to renew the lock. It gives up after a quarter of the TTL, which
// leaves time for another attempt on a new connection.
func (l *Lock) renewOnce(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, l.ttl/4)
	defer cancel()
	begun := time.Now()
	written, err := l.client.SetExpiry(ctx, l.key, l.ttl, client.IfRevision(l.revision))
	if err == nil {
		l.revision, l.until = written.Revision, l.deadline(begun)
		return nil
	}
	revision, failed := l.look(ctx)
	if failed != nil {
		return failed
	}
	l.revision = revision // an earlier renewal whose reply was lost may have changed the revision
	return err
}

// look returns the current revision of the key. It returns errLost if the key is absent or belongs
// to another holder.
func (l *Lock) look(ctx context.Context) (revision uint64, err error) {
	item, err := l.client.Get(ctx, l.key, client.Consistency(wire.Linearizable))
	if errors.Is(err, client.ErrNotFound) || (err == nil && string(item.Value) != l.value) {
		return 0, errLost
	}
	return item.Revision, err
}

// pause waits for d, or returns the error of ctx.
func pause(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

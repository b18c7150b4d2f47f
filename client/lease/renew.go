package lease

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
)

// ownedKey is what a lease knows of one of its keys. The key belongs to the lease as long as it has
// the revision of the lease's last write.
type ownedKey struct {
	revision uint64
	// lastRenewal is the write id of the last renewal. Each renewal gives the key a new revision.
	// If its outcome is unknown, the lease repeats the renewal with the same id, and gets the
	// original reply with that revision. If that takes longer than wire.WriteIDLifetime, the lease
	// treats the key as lost.
	lastRenewal wire.WriteID
	unknown     bool // the last renewal has no answer yet
}

// renewAll renews the keys that still belong to the lease. It removes the other keys from the lease
// and returns them.
func (l *Lease) renewAll(ctx context.Context) (lost []string, err error) {
	var unknown []string
	for key, owned := range l.keys {
		if owned.unknown {
			unknown = append(unknown, key)
		}
	}
	// First resolve the renewals whose outcome is unknown. Their replayed replies give the current
	// revisions but do not extend the time to live, so these keys are renewed again below.
	if lost, err = l.renew(ctx, unknown); err != nil {
		return lost, err
	}
	more, err := l.renew(ctx, slices.Collect(maps.Keys(l.keys)))
	lost = append(lost, more...)
	slices.Sort(lost)
	return lost, err
}

// renew renews the given keys, and returns those that the lease has lost. If the outcome of a key's
// last renewal is unknown, renew repeats that renewal instead of starting a new one.
func (l *Lease) renew(ctx context.Context, keys []string) (lost []string, err error) {
	if len(keys) == 0 {
		return nil, nil
	}
	operations := make([]client.Op, len(keys))
	for i, key := range keys {
		owned := l.keys[key]
		if !owned.unknown {
			owned.lastRenewal = client.NextWriteID(owned.lastRenewal)
			owned.unknown = true
		}
		operations[i] = client.OpSetExpiry(key, l.ttl,
			client.IfRevision(owned.revision), client.WriteID(owned.lastRenewal))
	}
	results, err := l.client.Batch(ctx, operations, client.OnlyThisCall())
	for i, result := range results {
		key := keys[i]
		if lacksWriter(result.Err) {
			result = l.renewWithoutID(ctx, key)
		}
		switch {
		case result.Outcome == wire.Applied:
			l.keys[key].revision, l.keys[key].unknown = result.Revision, false
		case errors.Is(result.Err, client.ErrPreconditionFailed):
			delete(l.keys, key)
			lost = append(lost, key)
		case err == nil:
			err = result.Err
		}
	}
	return lost, err
}

func lacksWriter(err error) bool {
	var failure *client.Error
	return errors.As(err, &failure) && failure.Code == wire.CodeTooManyWriters
}

// renewWithoutID renews a key whose shard has no memory for the key's writer. If the reply is lost,
// the lease cannot learn the new revision, and the next renewal reports the key as lost.
func (l *Lease) renewWithoutID(ctx context.Context, key string) client.Result {
	written, err := l.client.SetExpiry(ctx, key, l.ttl, client.IfRevision(l.keys[key].revision))
	return client.Result{Key: key, Outcome: client.OutcomeOf(err), Err: err, Revision: written.Revision}
}

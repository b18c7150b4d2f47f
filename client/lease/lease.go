// Package lease gives several keys a common time to live. The keys exist as long as their owner
// keeps the lease alive, and disappear together when the lease ends. For example, a service can put
// all keys with which it registers itself under one lease.
//
// If the owner ends the lease, all keys are deleted atomically. If the owner dies, each key expires
// when the time to live has passed since the last KeepAlive. Some keys may then outlive others,
// because the keys may be in different shards. The clocks of shards differ slightly, and a shard's
// clock stops while the shard has no leader.
//
// A key belongs to the lease until another client writes or deletes it. After that the lease leaves
// the key alone, and KeepAlive reports it as lost.
package lease

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/internal/deadline"
	"github.com/kvorum/kvorum/client/wire"
)

// DefaultTTL is the time to live that Grant uses if its ttl is 0.
const DefaultTTL = 15 * time.Second

// MaxKeys is the maximum number of keys in a lease. The limit exists because End must compare and
// delete all of them, plus the lease's own key, in one transaction.
const MaxKeys = wire.MaxTransactionKeys/2 - 1

var (
	// ErrEnded means that the lease has expired or was ended. Its keys are gone, or will be soon.
	ErrEnded = errors.New("the lease has ended")
	// ErrFull means that the lease already has MaxKeys keys.
	ErrFull = errors.New("the lease has as many keys as it can have")
)

// LostError names keys that no longer belong to the lease. They are gone, or their revision is not
// that of the lease's last write, usually because another client has written them. Put attaches
// such a key to the lease again.
type LostError struct{ Keys []string }

// Error leaves out the keys, like client.Error.
func (e *LostError) Error() string {
	return fmt.Sprintf("the lease has lost %d of its keys", len(e.Keys))
}

// Lease is a lease that this process owns. Its methods are safe for concurrent use.
type Lease struct {
	client *client.Client
	prefix string
	id     string
	ttl    time.Duration
	valid  *deadline.Deadline // see Lost

	mu   sync.Mutex // held during each call, so that a key is not attached while others are renewed
	keys map[string]*ownedKey
}

// Grant creates a lease. The lease expires after ttl unless KeepAlive is called in time. A ttl of 0
// means DefaultTTL. The lease stores a key of its own under prefix, which may be empty. Choose a
// prefix that your token may write, such as "app:".
func Grant(ctx context.Context, c *client.Client, prefix string, ttl time.Duration) (*Lease, error) {
	ttl = cmp.Or(ttl, DefaultTTL)
	if ttl < wire.MinTTL || ttl > wire.MaxTTL {
		return nil, fmt.Errorf("lease: the time to live is %s: use one from %s to %d days",
			ttl, wire.MinTTL, wire.MaxTTL/(24*time.Hour))
	}
	l := &Lease{client: c, prefix: prefix, id: rand.Text(), ttl: ttl, keys: map[string]*ownedKey{}}
	l.valid = deadline.New(l.deadline(time.Now()))
	_, err := c.Create(ctx, l.key(), nil, client.TTL(ttl))
	return l, err
}

// deadline returns the time until which the keys certainly exist, after a renewal that began at
// begun. As for a lock, a tenth of the time to live is left for stopping and for clock drift.
func (l *Lease) deadline(begun time.Time) time.Time { return begun.Add(l.ttl - l.ttl/10) }

// Lost returns a channel that is closed when the lease may soon expire or has ended: when 90% of
// the time to live has passed since the start of Grant or of the last KeepAlive that renewed all
// remaining keys, when KeepAlive has returned ErrEnded, or when End was called. The channel stays
// closed even if a later KeepAlive succeeds. Call Lost for each check instead of keeping the
// channel. Lost reads the clock, so its result is right even in the first moment after a pause of
// the process.
func (l *Lease) Lost() <-chan struct{} { return l.valid.Passed() }

// ID returns the random id of the lease. The key prefix+"lease:"+ID exists as long as the lease
// does.
func (l *Lease) ID() string { return l.id }

func (l *Lease) key() string { return l.prefix + "lease:" + l.id }

// Put stores a key and attaches it to the lease. The key gets the lease's remaining time to live.
// Put replaces any existing value, even if the key belongs to another lease. A *LostError means
// that the value was stored, but the key may have been overwritten since, and does not belong to
// the lease.
//
// If the outcome is unknown (client.ErrUnknownOutcome), call Put again. Otherwise the value may be
// stored without belonging to the lease: it is then not renewed, and expires.
func (l *Lease) Put(ctx context.Context, key string, value []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	owned := l.keys[key]
	if owned == nil && len(l.keys) == MaxKeys {
		return ErrFull
	}
	left, err := l.timeLeft(ctx)
	if err != nil {
		return err
	}
	revision, err := l.write(ctx, client.OpPut(key, value, client.TTL(left)))
	if err != nil {
		return err // if this write did change a key of the lease, the next KeepAlive reports the key as lost
	}
	for revision == 0 {
		// The value was stored, but the reply with its revision was lost. To learn a revision, set
		// the key's expiry again on condition that the value is unchanged. This does not affect
		// other clients.
		revision, err = l.write(ctx, client.OpSetExpiry(key, left), client.ValueIs(key, value))
		if err != nil {
			delete(l.keys, key)
			// do not wrap err: it may say "not applied", although the value was stored
			return fmt.Errorf("%w: %v", &LostError{[]string{key}}, err)
		}
	}
	if owned == nil {
		owned = &ownedKey{}
		l.keys[key] = owned
	}
	owned.revision, owned.unknown = revision, false
	return nil
}

// timeLeft asks the cluster for the lease's remaining time to live. The client cannot
// compute that time itself, because a shard's clock stops while the shard has no leader.
func (l *Lease) timeLeft(ctx context.Context) (time.Duration, error) {
	item, err := l.client.Get(ctx, l.key(), client.Consistency(wire.Linearizable))
	if errors.Is(err, client.ErrNotFound) {
		return 0, ErrEnded
	}
	return max(item.ExpiresIn, wire.MinTTL), err
}

// KeepAlive resets the time to live of the lease and its keys to the full ttl. Call it every ttl/3.
// A *LostError names the keys that were lost since the last call; each lost key is reported once.
// If no other error is joined to the *LostError, all other keys were renewed. After any error other
// than ErrEnded, call KeepAlive again.
func (l *Lease) KeepAlive(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	begun := time.Now()
	lost, err := l.keepAlive(ctx)
	if err == nil {
		l.valid.Postpone(l.deadline(begun))
	} else if errors.Is(err, ErrEnded) {
		l.valid.End()
	}
	if len(lost) > 0 {
		return errors.Join(&LostError{lost}, err)
	}
	return err
}

func (l *Lease) keepAlive(ctx context.Context) (lost []string, err error) {
	_, err = l.client.SetExpiry(ctx, l.key(), l.ttl)
	if errors.Is(err, client.ErrNotFound) {
		return nil, ErrEnded
	}
	if err != nil {
		return nil, err
	}
	return l.renewAll(ctx)
}

// End atomically deletes all keys of the lease. Keys that the lease has lost are left unchanged.
// End returns ErrEnded if the lease has already expired or was ended by an earlier call.
func (l *Lease) End(ctx context.Context) error {
	l.valid.End()
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		conditions := []client.Comparison{l.exists()}
		deletes := []client.Op{client.OpDelete(l.key())}
		for key, owned := range l.keys {
			conditions = append(conditions, client.RevisionIs(key, owned.revision))
			deletes = append(deletes, client.OpDelete(key))
		}
		reply, err := l.client.Transact(ctx, client.Transaction{If: conditions, Then: deletes})
		if err != nil || reply.Succeeded {
			return err
		}
		// Either the lease has ended, or a key's revision is not the expected one. keepAlive finds
		// out which, and updates the keys and revisions for the next try.
		if _, err := l.keepAlive(ctx); err != nil {
			return err
		}
	}
}

// exists is the condition that the lease has not ended.
func (l *Lease) exists() client.Comparison { return client.KeyPresent(l.key()) }

// write executes an operation if the lease exists and the conditions hold. Otherwise it returns
// ErrEnded. It returns the key's new revision, or 0 if the reply with the revision was lost.
func (l *Lease) write(ctx context.Context, o client.Op, conditions ...client.Comparison) (revision uint64, err error) {
	reply, err := l.client.Transact(ctx, client.Transaction{If: append(conditions, l.exists()), Then: []client.Op{o}})
	switch {
	case err != nil:
		return 0, err
	case !reply.Succeeded:
		return 0, ErrEnded
	}
	return reply.Results[0].Revision, nil
}

// Package lease gives several keys one time to live. They stay as long as their owner keeps the
// lease alive, and go together when it ends: for example all that a service has registered about
// itself.
//
// If the owner ends the lease, all keys are deleted at one moment. If the owner dies, each key
// expires when the time to live has passed since the last KeepAlive. The keys may be in different
// shards, whose clocks differ a little, and a shard without a leader loses time: so some keys
// may stay longer.
//
// A key belongs to the lease until somebody else writes or deletes it. From then on the lease does
// not touch it, and KeepAlive reports it.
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
	"github.com/kvorum/kvorum/client/wire"
)

// DefaultTTL is the time to live of a lease that was granted with 0.
const DefaultTTL = 15 * time.Second

// MaxKeys is how many keys a lease can have. End compares and deletes each of them, and a key of
// the lease's own, in one transaction.
const MaxKeys = wire.MaxTransactionKeys/2 - 1

var (
	// ErrEnded: the time to live was over, or the lease was ended. Its keys are gone, or will be
	// soon.
	ErrEnded = errors.New("the lease has ended")
	// ErrFull: the lease has MaxKeys keys.
	ErrFull = errors.New("the lease has as many keys as it can have")
)

// LostError names keys that do not belong to the lease any more. They are gone, or have another
// revision than the lease has given them: mostly because somebody else has written them. Put makes
// them the lease's again.
type LostError struct{ Keys []string }

// Error implements error.
func (e *LostError) Error() string {
	return fmt.Sprintf("keys that do not belong to the lease any more: %q", e.Keys)
}

// Lease is the owner's side of a lease. Its methods may be called at the same time.
type Lease struct {
	client *client.Client
	prefix string
	id     string
	ttl    time.Duration

	mu   sync.Mutex // held during each call, so that a key is not attached while others are renewed
	keys map[string]*ownedKey
}

// Grant begins a lease. It ends after ttl (0: DefaultTTL) unless KeepAlive is called before.
// prefix, which may be empty, begins the lease's own key: give one that your token may write, such
// as "app:".
func Grant(ctx context.Context, c *client.Client, prefix string, ttl time.Duration) (*Lease, error) {
	ttl = cmp.Or(ttl, DefaultTTL)
	if ttl < wire.MinTTL || ttl > wire.MaxTTL {
		return nil, fmt.Errorf("lease: the time to live is %s: use one from %s to %d days", ttl, wire.MinTTL, wire.MaxTTL/(24*time.Hour))
	}
	l := &Lease{client: c, prefix: prefix, id: rand.Text(), ttl: ttl, keys: map[string]*ownedKey{}}
	_, err := c.Create(ctx, l.key(), nil, client.TTL(ttl), client.IdempotencyKey(l.id), client.OnlyThisCall())
	return l, err
}

// ID is random. The key "lease:ID", after the prefix, exists as long as the lease.
func (l *Lease) ID() string { return l.id }

func (l *Lease) key() string { return l.prefix + "lease:" + l.id }

// Put stores a key that belongs to the lease from now on, for the time that the lease has left. It
// replaces a value that is there, also one of another lease. After a *LostError the value was
// stored, but the key may have been overwritten since, and does not belong to the lease.
//
// If the outcome is unknown (client.ErrUnknownOutcome), call Put again. If you do not, and the
// value was stored, the key does not belong to the lease: it expires by itself.
func (l *Lease) Put(ctx context.Context, key string, value []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	owned := l.keys[key]
	if owned == nil && len(l.keys) == MaxKeys {
		return ErrFull
	}
	left, err := l.millisecondsLeft(ctx)
	if err != nil {
		return err
	}
	revision, err := l.write(ctx, wire.BatchOperation{Op: "put", Key: []byte(key), Value: value, TTL: left})
	if err != nil {
		return err // if the key was the lease's and was stored nevertheless, KeepAlive reports it
	}
	for revision == 0 {
		// The value was stored, but the reply with its revision was lost. While the value is still
		// the same, another write of it changes nothing for others.
		revision, err = l.write(ctx, wire.BatchOperation{Op: "expiry", Key: []byte(key), TTL: left},
			wire.Comparison{Key: []byte(key), HasValue: true, Value: value})
		if err != nil {
			delete(l.keys, key)
			return fmt.Errorf("%w: %v", &LostError{[]string{key}}, err) // not %w: err may say that nothing was applied
		}
	}
	if owned == nil {
		owned = &ownedKey{idempotencyKey: client.NewIdempotencyKey()}
		l.keys[key] = owned
	}
	owned.revision, owned.unknown = revision, false
	return nil
}

// millisecondsLeft asks the cluster how long the lease lives: its clock stands still while a shard
// has no leader.
func (l *Lease) millisecondsLeft(ctx context.Context) (uint64, error) {
	item, err := l.client.Get(ctx, l.key(), client.Consistency(wire.Linearizable))
	if errors.Is(err, client.ErrNotFound) {
		return 0, ErrEnded
	}
	return uint64(max(item.ExpiresIn, wire.MinTTL).Milliseconds()), err
}

// KeepAlive lets the lease and its keys live for the whole time again. Call it every third of that
// time. A *LostError names the keys that were lost since the last call, once; unless other errors
// are joined to it, all other keys were renewed. After an error other than ErrEnded call it again.
func (l *Lease) KeepAlive(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	lost, err := l.keepAlive(ctx)
	if len(lost) > 0 {
		return errors.Join(&LostError{lost}, err)
	}
	return err
}

func (l *Lease) keepAlive(ctx context.Context) (lost []string, err error) {
	_, err = l.client.SetExpiry(ctx, l.key(), l.ttl, client.Once())
	if errors.Is(err, client.ErrNotFound) {
		return nil, ErrEnded
	}
	if err != nil {
		return nil, err
	}
	return l.renewAll(ctx)
}

// End deletes all keys of the lease at one moment. Keys that it has lost stay as they are.
// ErrEnded: the time to live was over before, or an earlier call has ended the lease.
func (l *Lease) End(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		conditions, deletes := []wire.Comparison{l.exists()}, []wire.BatchOperation{{Op: "delete", Key: []byte(l.key())}}
		for key, owned := range l.keys {
			conditions = append(conditions, wire.Comparison{Key: []byte(key), Revision: owned.revision})
			deletes = append(deletes, wire.BatchOperation{Op: "delete", Key: []byte(key)})
		}
		reply, err := l.transact(ctx, conditions, deletes)
		if err != nil || reply.Succeeded {
			return err
		}
		// The lease has ended, or a key has another revision than expected. This finds out which.
		if _, err := l.keepAlive(ctx); err != nil {
			return err
		}
	}
}

// exists is the condition that the lease has not ended.
func (l *Lease) exists() wire.Comparison {
	return wire.Comparison{Key: []byte(l.key()), Present: true}
}

// write executes an operation if the lease exists and the conditions hold, otherwise it returns
// ErrEnded. It returns the new revision of the key, or 0 if that is not known.
func (l *Lease) write(ctx context.Context, o wire.BatchOperation, conditions ...wire.Comparison) (revision uint64, err error) {
	reply, err := l.transact(ctx, append(conditions, l.exists()), []wire.BatchOperation{o})
	switch {
	case err != nil:
		return 0, err
	case !reply.Succeeded:
		return 0, ErrEnded
	case len(reply.Results) == 0: // the reply to an earlier attempt was lost
		return 0, nil
	}
	return reply.Results[0].Revision, nil
}

func (l *Lease) transact(ctx context.Context, conditions []wire.Comparison, operations []wire.BatchOperation) (wire.TransactionReply, error) {
	return l.client.Transact(ctx, wire.TransactionRequest{Compare: conditions, Then: operations}, client.Once())
}

func (l *Lease) milliseconds() uint64 { return uint64(l.ttl.Milliseconds()) }

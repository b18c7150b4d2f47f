package kv

import (
	"context"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// Replica is the interface for reading and writing data at one replica, in this process or on
// another node. It never retries or forwards a call. An error is a *wire.Error if the replica has
// answered, and a *TransportError if not.
type Replica interface {
	// Execute executes a valid request for one key. A write needs the leader.
	Execute(ctx context.Context, req *Request) (Reply, error)
	// ExecuteBatch executes a batch. It needs the leader, except for an auto-batch without writes.
	// ctx does not limit the time for reading the results.
	ExecuteBatch(ctx context.Context, requests []*Request, o BatchOptions) (ShardResults, error)

	// Propose has the leader apply one step of a transaction, or one piece of a delete by prefix.
	Propose(ctx context.Context, command store.Command, locks LockPolicy) (Applied, error)
	// Inspect evaluates a part of a transaction in a linearizable view, without a lock or a log
	// entry. It calls reserve once, before it allocates or returns any value. If since is not nil,
	// it reports whether the keys have changed since then, and omits the results of the operations.
	Inspect(ctx context.Context, part *store.Transaction, since *store.Revision, reserve Reserve) (Inspected, error)
	// Operations looks up an idempotency key with a linearizable read. Idempotency keys are scoped
	// to a slot, so there is at most one record for each slot. Operations also returns the buckets
	// that the shard owns, so that the caller can check that it has searched all keys.
	Operations(ctx context.Context, key string) (found []OperationRecord, owned store.BucketSet, err error)
	// Scan opens the selected rows of one view. The caller must close them.
	Scan(context.Context, ShardScan) (Rows, ScanHeader, error)
	// Recheck reports from a linearizable view what has happened to the keys of a scan.
	Recheck(context.Context, Recheck) (Rechecked, error)
	// Dump opens all rows of one linearizable view. The caller must close them. The view may
	// contain locked keys only if acceptLocks is true.
	Dump(ctx context.Context, acceptLocks bool) (Rows, DumpHeader, error)
	// Watch subscribes to changes. The replica pushes to the queue the changes since
	// ShardWatch.After, then its current position, and then each later change in log order, until
	// the subscription is closed or an error has been pushed. The context limits only the call
	// itself. Watch may also fail with ErrTooManyWatches.
	Watch(context.Context, ShardWatch, *WatchQueue) (Subscription, error)
}

// WriteStarter is a Replica that can have many writes under way without a goroutine for each.
type WriteStarter interface {
	// StartWrite proposes a valid write and returns at once. It does nothing and returns nil if the
	// write needs a read first: use Execute.
	StartWrite(req *Request) PendingWrite
}

// PendingWrite is a write on its way through the log.
type PendingWrite interface {
	// HasEnded reports whether Wait would return at once.
	HasEnded() bool
	// Wait returns the result of the write, and must be called exactly once. Unlike Execute, it
	// does not wait for a transaction that has locked the key: the reply then has wire.CodeLocked,
	// and the write was not applied.
	Wait(ctx context.Context) (Reply, error)
}

// LocalReplica has the methods that are available only for a replica in this process. Only WaitView
// blocks.
type LocalReplica interface {
	// Leader is the node that leads the shard; "" if none is known.
	Leader() string
	// LeaderIsLate reports whether an election is under way, or the leader has been silent for so
	// long that it may soon be replaced.
	LeaderIsLate() bool
	// LeaderChanged returns a channel that is closed when the result of Leader changes.
	LeaderChanged() <-chan struct{}
	// HasCaughtUp reports whether the replica has caught up with the log since its start.
	HasCaughtUp() bool
	// WaitView waits for a view that satisfies the given predicate.
	WaitView(ctx context.Context, is func(*store.View) bool) (*store.View, error)
	// IsMember reports whether the replica belongs to its shard, as far as it knows.
	IsMember() bool
	Members() []wire.Member
	// NotReady returns the reasons why the replica should get no requests.
	NotReady() []string
	// Leading reports whether the replica leads its shard, as far as it knows.
	Leading() bool
	// View is the latest state that the replica has applied.
	View() *store.View
	// Age returns how much time has passed since the given state machine time, in ms (see
	// store.View.Elapsed).
	Age(since uint64) time.Duration
}

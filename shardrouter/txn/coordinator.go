package txn

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

// Shards sends commands to the leaders of shards; see shardrouter.Shards.
type Shards interface {
	// Write calls try at the leader. It never repeats an attempt that may have been applied.
	Write(ctx context.Context, shard wire.Shard, try kv.Attempt) error
	// Read calls try at any replica, and at the next one if that replica does not answer.
	Read(ctx context.Context, shard wire.Shard, try kv.Attempt) error
	// FollowMoves calls try, and calls it again with a newer slot table for as long as it fails
	// because keys have moved.
	FollowMoves(ctx context.Context, try func() error) error
	// AtKey calls try with the shard that owns key, and again with the new owner if the key has
	// moved.
	AtKey(ctx context.Context, key []byte, try func(shard wire.Shard) error) error
}

// Directory has the slot table and the replicas in this process.
type Directory interface {
	Routing() *kv.Routing
	Locals() []kv.Target
}

// Coordinator executes transactions. It is safe for concurrent use.
type Coordinator struct {
	steps     *steps
	forgetter *forgetter
	timeout   time.Duration
}

// New returns a coordinator that gives each transaction at most timeout, and each read at one
// replica at most readAttempt.
func New(shards Shards, dir Directory, timeout, readAttempt time.Duration) *Coordinator {
	s := &steps{shards: shards, dir: dir, readAttempt: readAttempt}
	f := &forgetter{steps: s, timeout: timeout, finished: make(chan finishedTransaction, maxFinished)}
	return &Coordinator{steps: s, forgetter: f, timeout: timeout}
}

// Run removes the decisions of finished transactions, and repairs abandoned transactions in the
// shards that this node leads. It returns when ctx and its own goroutines have ended.
func (c *Coordinator) Run(ctx context.Context) {
	var running sync.WaitGroup
	running.Go(func() { c.forgetter.run(ctx) })
	repairLoop(ctx, c.steps, c.timeout)
	running.Wait()
}

// The mean pause after a conflict starts at firstPause and doubles up to lastPause.
const (
	firstPause = 2 * time.Millisecond
	lastPause  = 20 * time.Millisecond
)

// Transact executes a transaction; see kv.Service. It makes another attempt after a split, and
// during the first half of the timeout also after a conflict with other transactions.
func (c *Coordinator) Transact(ctx context.Context, request *kv.Transaction) (reply kv.TransactionReply, err error) {
	if len(request.Then)+len(request.Else) == 0 {
		return reply, kv.EmptyTransactionError()
	}
	if len(c.steps.dir.Routing().Table.Slots) == 0 {
		return reply, kv.ErrNoTable
	}
	// The transaction continues even if the client disconnects, because other requests may be
	// waiting for its locks.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.timeout)
	defer cancel()
	t := newTransaction(c.steps, c.forgetter, request)
	until, pause := time.Now().Add(c.timeout/2), firstPause
	err = c.steps.shards.FollowMoves(ctx, func() (err error) {
		for {
			reply, err = t.attempt(ctx)
			if err == nil || wire.AsError(err).Code != wire.CodeTransactionConflict {
				return err
			}
			await.Sleep(ctx, pause/2+rand.N(pause)) // jitter, so that two transactions do not keep colliding
			if ctx.Err() != nil || !time.Now().Before(until) {
				return err
			}
			t.hadConflict, pause = true, min(2*pause, lastPause)
		}
	})
	return reply, err
}

package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// cluster is a coordinator with three shards in memory. Keys that end in 0, 1 and 2 are in the
// shard with that number.
type cluster struct {
	coordinator *Coordinator
	routing     *kv.Routing
	shards      [3]*shard
	locals      []kv.Target // shards whose transactions are repaired
	// hook is called before and after each step. Its error takes the place of the reply.
	hook func(s step) error
}

type step struct {
	store.Command
	shard    int
	isBefore bool
}

var errLost = &kv.TransportError{Sent: true, Err: errors.New("lost")}

// run runs a test in virtual time.
func run(t *testing.T, name string, test func(*testing.T, *cluster)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			c := &cluster{routing: &kv.Routing{}, hook: func(step) error { return nil }}
			for slot := range wire.Shard(store.SlotCount) {
				c.routing.Table.Slots = append(c.routing.Table.Slots, slot%3)
			}
			for i := range c.shards {
				c.shards[i] = &shard{
					number:  i,
					term:    1,
					hook:    &c.hook,
					machine: store.New(),
					started: time.Now().Add(-time.Second),
				}
				c.shards[i].apply(store.Command{
					Kind: store.CommandInit,
					Identity: &store.Identity{
						Cluster:          "test",
						Shard:            wire.Shard(i),
						ShardCount:       3,
						SlotFunction:     store.LastByte,
						IdempotencyBytes: 1 << 20,
					},
				})
			}
			c.coordinator = New(c, c, 10*time.Second, time.Second)
			test(t, c)
		})
	})
}

func (c *cluster) Routing() *kv.Routing { return c.routing }
func (c *cluster) Locals() []kv.Target  { return c.locals }

func (c *cluster) FollowMoves(_ context.Context, try func() error) error { return try() }

func (c *cluster) AtKey(_ context.Context, key []byte, try func(wire.Shard) error) error {
	return try(wire.Shard(key[len(key)-1] % 3))
}

func (c *cluster) Write(ctx context.Context, shard wire.Shard, try kv.Attempt) error {
	return try(ctx, kv.Target{Replica: c.shards[shard]})
}

func (c *cluster) Read(ctx context.Context, shard wire.Shard, try kv.Attempt) error {
	return c.Write(ctx, shard, try)
}

// transact returns the value and revision of each result, "replayed", or the code of the error.
func (c *cluster) transact(idempotencyKey string, t kv.Transaction) string {
	t.IdempotencyKey, t.Hash = idempotencyKey, fmt.Append(nil, t)
	reply, err := c.coordinator.Transact(context.Background(), &t)
	switch {
	case err != nil:
		return string(wire.AsError(err).Code)
	case reply.Replayed:
		return "replayed"
	}
	var results []string
	for _, r := range reply.Results {
		results = append(results, fmt.Sprintf("%s@%d", r.Value, r.Revision))
	}
	return strings.Join(results, " ")
}

// learnDeadlines stores x0 and x1, which are no numbers. Then last-agent commits are possible.
func (c *cluster) learnDeadlines() { c.transact("", all(kv.Put, "x0", "x1")) }

// end does what a repair does with a transaction over k0 and k1.
func (c *cluster) end(id store.TransactionID) {
	primary, of := []byte("k0"), store.Transaction{ID: id, Decision: store.Abort}
	if c.shards[0].apply(
		store.Command{Kind: store.CommandDecide, Key: primary, Transaction: &of}).Code == store.ExecutedThen {
		of.Decision = store.ExecuteThen
	}
	for i, s := range c.shards[:2] {
		of.Keys = [][]byte{fmt.Append(nil, "k", i)}
		s.apply(store.Command{Kind: store.CommandFinish, Key: primary, Transaction: &of})
	}
}

// wantValue checks that the keys have a value, and that no key is locked.
func (c *cluster) wantValue(t *testing.T, want string, keys ...string) {
	t.Helper()
	for _, key := range keys {
		if row, _ := c.shards[key[1]%3].View().Get([]byte(key)); string(row.Value) != want {
			t.Errorf("%s is %q, want %q", key, row.Value, want)
		}
	}
	for i, s := range c.shards {
		if s.View().HasLocks() {
			t.Errorf("shard %d has locks", i)
		}
	}
}

// all is a transaction that does the same with each key.
func all(operation kv.Operation, keys ...string) (t kv.Transaction) {
	for _, key := range keys {
		t.Then = append(t.Then, kv.Request{Operation: operation, Key: []byte(key), Value: []byte("x"), Step: 1})
	}
	return t
}

func equal[S ~string](t *testing.T, got string, want S) {
	t.Helper()
	if got != string(want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// shard is a leader without Raft.
type shard struct {
	kv.Replica
	kv.LocalReplica
	number  int
	term    uint64
	hook    *func(step) error
	machine *store.StateMachine
	started time.Time
	mu      sync.Mutex

	clockAhead time.Duration // of the wall clock
}

func (s *shard) Leading() bool     { return true }
func (s *shard) View() *store.View { return s.machine.View() }

func (s *shard) Age(since uint64) time.Duration {
	return time.Since(s.started) - time.Duration(since)*time.Millisecond
}

func (s *shard) wallClock() uint64 { return uint64(time.Now().Add(s.clockAhead).UnixMilli()) }

func (s *shard) apply(c store.Command) store.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry := store.Entry{
		Stopwatch: store.Reading{Term: s.term, Elapsed: uint64(s.Age(0).Milliseconds())},
		Commands:  []store.Command{c},
	}
	entry.Time = s.wallClock()
	results, err := s.machine.Apply(s.View().Index()+1, s.term, store.AppendEntry(nil, entry))
	if err != nil {
		panic(err) // the coordinator has sent what would stop all replicas
	}
	return results[0]
}

// startTerm applies the first entry of a new leader.
func (s *shard) startTerm() {
	s.mu.Lock()
	s.term++
	s.mu.Unlock()
	s.apply(store.Command{Kind: store.CommandTick})
}

func (s *shard) Propose(_ context.Context, c store.Command, _ kv.LockPolicy) (kv.Applied, error) {
	if err := (*s.hook)(step{c, s.number, true}); err != nil {
		return kv.Applied{}, err
	}
	applied := kv.Applied{Result: s.apply(c), CommitDeadline: s.View().CommitDeadline(), WallClock: s.wallClock()}
	applied.Receipt = wire.Receipt{Shard: wire.Shard(s.number), Index: s.View().Index()}
	return applied, (*s.hook)(step{c, s.number, false})
}

// Inspect is a step of the kind store.CommandGet for the hook. It does not wait for locks.
func (s *shard) Inspect(
	_ context.Context, part *store.Transaction, since *store.Revision, _ kv.Reserve,
) (kv.Inspected, error) {
	read := store.Command{Kind: store.CommandGet, Transaction: part}
	if err := (*s.hook)(step{read, s.number, true}); err != nil {
		return kv.Inspected{}, err
	}
	s.apply(store.Command{Kind: store.CommandTick})
	view := s.View()
	found := kv.Inspected{Result: part.Inspect(view), Revision: view.Revision()}
	if since != nil {
		found.Changed = slices.ContainsFunc(part.UsedKeys(), func(key []byte) bool {
			changes, complete := view.ChangesSince(*since, store.Keys{Start: key}, view.Buckets())
			return !complete || len(changes) > 0
		})
	}
	return found, (*s.hook)(step{read, s.number, false})
}

// once sets a hook for the first step of a kind at a shard.
func (c *cluster) once(kind store.CommandKind, shard int, isBefore bool, hook func(store.TransactionID) error) {
	var isDone atomic.Bool
	c.hook = func(s step) error {
		if s.Kind != kind || s.shard != shard || s.isBefore != isBefore || isDone.Swap(true) {
			return nil
		}
		return hook(s.Transaction.ID)
	}
}

// delayOnce delays the first step of a kind at shard 0. The result says whether there was one.
func (c *cluster) delayOnce(kind store.CommandKind, delay time.Duration) (isDelayed *atomic.Bool) {
	isDelayed = new(atomic.Bool)
	c.once(kind, 0, before, func(store.TransactionID) error {
		time.Sleep(delay)
		isDelayed.Store(true)
		return nil
	})
	return isDelayed
}

// runFor runs the coordinator's background work.
func (c *cluster) runFor(d time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	c.coordinator.Run(ctx)
}

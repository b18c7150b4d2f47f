package txn

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// putUntil stores a key that reaches its deadline after some time.
func (c *cluster) putUntil(key string, after time.Duration) {
	deadline := uint64(time.Now().Add(after).UnixMilli())
	put := store.Command{Kind: store.CommandPut, Key: []byte(key), Value: []byte("v"), Deadline: deadline}
	c.shards[key[len(key)-1]%3].apply(put)
}

// The key of shard 1 expires before the key of shard 0. The transaction reaches shard 1 before both
// deadlines, and shard 0 after both. At no moment was only the early key there.
func TestTransactionSeesOneMomentWhileKeysExpire(t *testing.T) {
	for name, test := range map[string]struct {
		delayed        store.CommandKind // at shard 0
		idempotencyKey string            // with one, a transaction that only reads takes locks
	}{
		"two phases": {store.CommandPrepare, "i"},
		"last agent": {store.CommandCommit, "i"},
		"no locks":   {store.CommandGet, ""},
	} {
		for _, isCompared := range []bool{false, true} {
			run(t, fmt.Sprintf("%s, compared: %t", name, isCompared), func(t *testing.T, c *cluster) {
				if test.delayed == store.CommandCommit {
					c.learnDeadlines()
				}
				c.putUntil("early1", 400*time.Millisecond)
				c.putUntil("late0", 700*time.Millisecond)
				isDelayed := c.delayOnce(test.delayed, 800*time.Millisecond)
				txn, want := all(kv.Get, "late0", "early1"), "@0 @0"
				if isCompared {
					txn, want = all(kv.Get, "late0"), ""
					txn.Compare = []store.Comparison{
						{Kind: store.IsAbsent, Key: []byte("late0")}, {Kind: store.IsPresent, Key: []byte("early1")},
					}
				}
				if got := c.transact(test.idempotencyKey, txn); got != want || !isDelayed.Load() {
					t.Errorf("got %q, want %q; delayed: %t", got, want, isDelayed.Load())
				}
				c.wantValue(t, "")
			})
		}
	}
}

// The clock of shard 0 is past the deadline of a key in shard 1. Only the clock of shard 1 counts.
func TestClockOfAnotherShardDoesNotBlockATransaction(t *testing.T) {
	for _, isLastAgent := range []bool{false, true} {
		run(t, fmt.Sprint("last agent: ", isLastAgent), func(t *testing.T, c *cluster) {
			c.putUntil("k1", time.Minute)
			c.shards[0].clockAhead = time.Hour
			if isLastAgent {
				c.learnDeadlines()
			}
			equal(t, c.transact("i", all(kv.Get, "k0", "k1")), "@0 v@1")
		})
	}
}

// Another client writes a key after each read of it.
func TestReaderWhoseKeysKeepChanging(t *testing.T) {
	for _, noLocks := range []bool{false, true} {
		run(t, fmt.Sprint("no locks: ", noLocks), func(t *testing.T, c *cluster) {
			var hasProposed atomic.Bool
			c.hook = func(s step) error {
				if s.Kind != store.CommandGet {
					hasProposed.Store(true)
				} else if s.shard == 1 && !s.isBefore {
					c.shards[1].apply(store.Command{Kind: store.CommandPut, Key: []byte("k1")})
					c.shards[1].apply(store.Command{Kind: store.CommandDelete, Key: []byte("k1")})
				}
				return nil
			}
			txn, idempotencyKey, want := all(kv.Get, "k0", "k1"), "", "@0 @0"
			if txn.NoLocks = noLocks; noLocks {
				idempotencyKey, want = "takes no space", string(wire.CodeTransactionConflict)
			}
			if got := c.transact(idempotencyKey, txn); got != want || hasProposed.Load() == noLocks {
				t.Errorf("got %q, want %q; it has written to a log: %t", got, want, hasProposed.Load())
			}
		})
	}
}

// A mass expiry hides a row between the two reads, and has not removed the row yet.
func TestHiddenRowIsAChange(t *testing.T) {
	run(t, "no locks", func(t *testing.T, c *cluster) {
		for i := range store.MaxExpirations {
			c.putUntil(fmt.Sprint(i, "-1"), 300*time.Millisecond)
		}
		c.putUntil("early1", 400*time.Millisecond)
		c.putUntil("late0", 700*time.Millisecond)
		c.delayOnce(store.CommandGet, 800*time.Millisecond)
		equal(t, c.transact("", all(kv.Get, "late0", "early1")), "@0 @0")
	})
}

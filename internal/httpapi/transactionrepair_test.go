package httpapi_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// TestUnreachableShardDelaysNoOtherTransactions: nodes have failed in the middle of many
// transactions, and the shard that decides about them is down. Another transaction, whose primary
// shard is up, has many keys. They are unlocked soon, and together.
func TestUnreachableShardDelaysNoOtherTransactions(t *testing.T) {
	memnet.Test(t, testUnreachableShardDelaysNoOtherTransactions)
}

func testUnreachableShardDelaysNoOtherTransactions(t *testing.T) {
	// one round of attempts to end the blocked ones takes longer than eventually waits
	const blocked, keys = 600, 100
	c := memoryCluster(t, 3, 3)
	for _, n := range c.shard('a' % 3) {
		if err := n.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	primary, holder := c.leader(t, 'b'%3).Controller(), c.leader(t, 'c'%3)
	lock := func(id store.TransactionID, primaryKey string, keys ...string) {
		txn := store.Transaction{ID: id}
		for _, key := range keys {
			txn.Then = append(txn.Then, store.Command{Kind: store.CommandDelete, Key: []byte(key)})
		}
		step, err := holder.Replicas().All()[0].Propose(t.Context(), store.Command{
			Kind:        store.CommandPrepare,
			Key:         []byte(primaryKey),
			Transaction: &txn,
		}, kv.FailAtLocks)
		if err != nil || step.Result.Code != store.OK {
			t.Errorf("locking %s: %v %v", keys[0], step.Result.Code, err)
		}
	}
	var locking sync.WaitGroup
	for i := range blocked {
		locking.Go(func() {
			lock(store.TransactionID{0, 1, byte(i), byte(i >> 8)}, "primary-a", fmt.Sprintf("blocked%d-c", i))
		})
	}
	locking.Wait()
	eventually(t, "the holder looks after old locks", func() error {
		if age := holder.Controller().Age(holder.Controller().View().Locks()[0].Since); age < 2*time.Second {
			return fmt.Errorf("they are %v old", age)
		}
		return nil
	})

	var free []string
	for i := range keys {
		free = append(free, fmt.Sprintf("free%d-c", i))
	}
	before := primary.View().Index()
	lock(store.TransactionID{0, 2}, "primary-b", free...)
	eventually(t, "the other transaction has ended", func() error {
		if left := len(holder.Controller().View().Locks()); left != blocked {
			return fmt.Errorf("%d keys are locked, want %d", left, blocked)
		}
		return nil
	})
	if entries := primary.View().Index() - before; entries > keys/10 {
		t.Errorf("the primary shard wrote %d log entries to end one transaction", entries)
	}
}

// TestLockOfFailedLeaderIsEnded: the node that has locked a key also led its shard. Others must not
// wait for the election, and then as long as for a new lock.
func TestLockOfFailedLeaderIsEnded(t *testing.T) {
	for delay := time.Duration(0); delay < 500*time.Millisecond; delay += 200 * time.Millisecond {
		memnet.Run(t, fmt.Sprint("after ", delay), func(t *testing.T) {
			c := memoryCluster(t, 1, 3)
			c.put(t, c.front(), "k", "old")
			time.Sleep(delay) // virtual time; nodes look for locks at intervals
			leader, survivor, key := c.leader(t, 0), c.follower(t, 0), []byte("k")
			txn := store.Transaction{
				ID:   store.TransactionID{0, 1},
				Keys: [][]byte{key},
				Then: []store.Command{{Kind: store.CommandDelete, Key: key}},
			}
			replica := leader.Replicas().All()[0]
			_, err := replica.Propose(t.Context(), store.Command{
				Kind:        store.CommandPrepare,
				Key:         key,
				Transaction: &txn,
			}, kv.FailAtLocks)
			if err != nil {
				t.Fatal(err)
			}
			noTime, end := context.WithCancel(t.Context())
			end()
			failed := time.Now()
			_ = replica.Controller().Close(noTime) // so that it does not hand over
			_ = leader.Close(noTime)
			c.leader(t, 0)
			election := time.Since(failed)
			c.put(t, c.base(survivor), "k", "new")
			// Rarely an election needs a second round.
			if waited := time.Since(failed); waited > max(2*time.Second, election+400*time.Millisecond) {
				t.Errorf("a write waited for %v, of which the election took %v", waited, election)
			}
		})
	}
}

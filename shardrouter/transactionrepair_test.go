package shardrouter_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// TestUnreachableShardDelaysNoOtherTransactions: nodes have failed in the middle of many
// transactions, and the shard that decides about them is down. Another transaction, whose home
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
	home, holder := c.leader(t, 'b'%3).Controller(), c.leader(t, 'c'%3)
	lock := func(id store.TransactionID, homeKey string, keys ...string) {
		txn := store.Transaction{ID: id}
		for _, key := range keys {
			txn.Then = append(txn.Then, store.Command{Kind: store.CommandDelete, Key: []byte(key)})
		}
		step, err := holder.Replicas().All()[0].Transact(t.Context(), store.Command{Kind: store.CommandPrepare, Key: []byte(homeKey), Transaction: &txn}, false)
		if err != nil || step.Result.Code != store.OK {
			t.Errorf("locking %s: %v %v", keys[0], step.Result.Code, err)
		}
	}
	var locking sync.WaitGroup
	for i := range blocked {
		locking.Go(func() { lock(store.TransactionID{1, byte(i), byte(i >> 8)}, "home-a", fmt.Sprintf("blocked%d-c", i)) })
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
	before := home.View().Index()
	lock(store.TransactionID{2}, "home-b", free...)
	eventually(t, "the other transaction has ended", func() error {
		if left := len(holder.Controller().View().Locks()); left != blocked {
			return fmt.Errorf("%d keys are locked, want %d", left, blocked)
		}
		return nil
	})
	if entries := home.View().Index() - before; entries > keys/10 {
		t.Errorf("the home shard wrote %d log entries to end one transaction", entries)
	}
}

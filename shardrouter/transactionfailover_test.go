package shardrouter_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/store"
)

// TestLockOfFailedLeaderIsEnded: the node that has locked a key also led its shard. Others must not
// wait for the election, and then as long as for a new lock.
func TestLockOfFailedLeaderIsEnded(t *testing.T) {
	for delay := time.Duration(0); delay < 500*time.Millisecond; delay += 200 * time.Millisecond {
		memnet.Run(t, fmt.Sprint("after ", delay), func(t *testing.T) {
			c := memoryCluster(t, 1, 3)
			c.put(t, c.front(), "k", "old")
			time.Sleep(delay) // virtual time; nodes look for locks at intervals
			leader, survivor, key := c.leader(t, 0), c.follower(t, 0), []byte("k")
			txn := store.Transaction{ID: store.TransactionID{1}, Keys: [][]byte{key}, Then: []store.Command{{Kind: store.CommandDelete, Key: key}}}
			replica := leader.Replicas().All()[0]
			if _, err := replica.Transact(t.Context(), store.Command{Kind: store.CommandPrepare, Key: key, Transaction: &txn}, false); err != nil {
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

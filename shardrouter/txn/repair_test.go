package txn

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// startRepairs runs the coordinator's background work for all shards, until the test ends.
func (c *cluster) startRepairs(t *testing.T) {
	for _, s := range c.shards {
		c.locals = append(c.locals, kv.Target{Shard: wire.Shard(s.number), Local: s})
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { c.coordinator.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
}

// putOfSize writes a short value to k0, and a value of the given size to k1.
func putOfSize(size int) kv.Transaction {
	transaction := all(kv.Put, "k0", "k1")
	transaction.Then[1].Value = []byte(strings.Repeat("x", size))
	return transaction
}

func TestLargeTransactionIsNotAbortedOnASlowLink(t *testing.T) {
	run(t, "1 MiB in 4 s", func(t *testing.T, c *cluster) {
		c.hook = func(s step) error {
			if s.Kind == store.CommandPrepare && s.shard == 1 && s.isBefore {
				time.Sleep(4 * time.Second)
			}
			return nil
		}
		c.startRepairs(t)
		if _, err := c.coordinator.Transact(t.Context(), new(putOfSize(1<<20))); err != nil {
			t.Error(err)
		}
	})
}

func TestAbandonedLocksAreReleasedInTime(t *testing.T) {
	for name, test := range map[string]struct {
		size        int
		hasElection bool
		want        time.Duration
	}{
		"small":                   {1, false, abandonedAge},
		"large":                   {512 << 10, false, abandonedAge + 4*time.Second},
		"larger than the timeout": {3 << 20, false, abandonedAge + 10*time.Second},
		"election in other shard": {512 << 10, true, inheritedLockAge},
	} {
		run(t, name, func(t *testing.T, c *cluster) {
			c.learnDeadlines()
			c.once(store.CommandCommit, 0, before, lose)
			c.startRepairs(t)
			synctest.Wait()
			time.Sleep(repairInterval - time.Millisecond) // so that the next search sees the lock
			began := time.Now()
			_, _ = c.coordinator.Transact(t.Context(), new(putOfSize(test.size))) // leaves k1 locked
			if test.hasElection {
				c.shards[2].startTerm()
			}
			for c.shards[1].View().HasLocks() && time.Since(began) < time.Minute {
				time.Sleep(time.Millisecond)
			}
			if took := time.Since(began); took < test.want || took > test.want+2*busyRepairInterval {
				t.Errorf("the lock was released after %v, want %v", took, test.want)
			}
		})
	}
}

package replica

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// traffic counts the reads and writes of single keys that this replica has answered.
type traffic struct {
	bySlot [store.SlotCount]atomic.Uint64
	// byBucket is set only while measure runs, because counting by bucket requires hashing each
	// key.
	byBucket atomic.Pointer[bucketCounts]
}

type bucketCounts [store.BucketCount]atomic.Uint32

func (t *traffic) count(key []byte) {
	t.bySlot[store.SlotOf(key)].Add(1)
	if counts := t.byBucket.Load(); counts != nil {
		counts[store.BucketOf(key)].Add(1)
	}
}

// countTransaction counts the operations in a transaction's Then list, if c is a command that
// executes the transaction or locks its keys.
func (t *traffic) countTransaction(c *store.Command) {
	if c.Kind == store.CommandTransact || c.Kind == store.CommandPrepare || c.Kind == store.CommandCommit {
		for i := range c.Transaction.Then {
			t.count(c.Transaction.Then[i].Key)
		}
	}
}

// measure counts operations by bucket for the given duration. If another call is already measuring,
// both calls share the same counters.
func (t *traffic) measure(ctx context.Context, during time.Duration) (kv.Weights, error) {
	counts := new(bucketCounts)
	for !t.byBucket.CompareAndSwap(nil, counts) {
		if shared := t.byBucket.Load(); shared != nil {
			return shared.after(ctx, during)
		}
	}
	defer t.byBucket.Store(nil)
	return counts.after(ctx, during)
}

// after waits for the given time and then returns the counts.
func (c *bucketCounts) after(ctx context.Context, wait time.Duration) (kv.Weights, error) {
	select {
	case <-time.After(wait):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	weights := kv.Weights{}
	for p := range c {
		if n, bucket := c[p].Load(), store.Bucket(p); n > 0 {
			if weights[bucket.Slot()] == nil {
				weights[bucket.Slot()] = make([]uint64, store.BucketsPerSlot)
			}
			weights[bucket.Slot()][bucket.NumberInSlot()] = uint64(n)
		}
	}
	return weights, nil
}

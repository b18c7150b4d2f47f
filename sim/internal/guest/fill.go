package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// fill adds so many bytes to a shard, or a few values more. An empty value shows whether a key
// belongs to it. The keys have the prefix of the applications, so they are not in the history.
func fill(ctx context.Context, cl *client.Client, shard wire.Shard, bytes int) error {
	const writers = 4
	value := make([]byte, 4000) // fits into the smallest queue of a seed
	var keys, added atomic.Int64
	var writing sync.WaitGroup
	for range writers {
		writing.Go(func() {
			for added.Load() < int64(bytes) && ctx.Err() == nil {
				key := fmt.Sprint("~fill/", keys.Add(1))
				if written, err := cl.Put(ctx, key, nil); err != nil || written.Receipt.Shard != shard {
					continue
				}
				// An unknown outcome counts, since too much data would stop the writes of others.
				if _, err := cl.Put(ctx, key, value); err == nil || client.OutcomeOf(err) != wire.NotApplied {
					added.Add(int64(len(key) + len(value) + store.RowOverhead))
				}
			}
		})
	}
	writing.Wait()
	return ctx.Err()
}

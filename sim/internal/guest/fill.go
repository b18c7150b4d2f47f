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

// fill writes at least the given number of bytes to a shard, and possibly a few values more. It
// first writes an empty value to each key, to learn from the receipt whether the key belongs to the
// shard. The keys have the prefix of the features' clients, so they are not part of the history.
func fill(ctx context.Context, cl *client.Client, shard wire.Shard, bytes int) error {
	const writers = 4
	value := make([]byte, 4000) // small enough for the lowest --queue-bytes of any seed
	var keys, added atomic.Int64
	var writing sync.WaitGroup
	for range writers {
		writing.Go(func() {
			for added.Load() < int64(bytes) && ctx.Err() == nil {
				key := fmt.Sprint("~fill/", keys.Add(1))
				if written, err := cl.Put(ctx, key, nil); err != nil || written.Receipt.Shard != shard {
					continue
				}
				// Count a write with an unknown outcome as written, because too much data would
				// block the writes of other clients.
				if _, err := cl.Put(ctx, key, value); err == nil || client.OutcomeOf(err) != wire.NotApplied {
					added.Add(int64(len(key) + len(value) + store.RowOverhead))
				}
			}
		})
	}
	writing.Wait()
	return ctx.Err()
}

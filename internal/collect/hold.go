package collect

import (
	"context"
	"crypto/rand"
	"errors"
	"sync"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/internal/kv"
)

const holdTimeout = time.Second // time limit for asking all leaders to hold or to release writes

// Leaders calls the leader of a shard, with the retry rules of shardrouter.Shards.
type Leaders interface {
	Write(ctx context.Context, shard wire.Shard, try kv.Attempt) error
}

// Hold records which leaders were asked to delay new writes, so that Release can let the writes
// continue.
type Hold struct {
	id    string
	by    []kv.ReplicaAdmin // the leader of each shard, in the order given to HoldWrites; nil if none needs a release
	byAll bool
}

// HoldWrites asks the leaders of the given shards to delay new writes. A failure is not an error,
// because the double collect detects concurrent writes anyway. The caller must call Release. For
// forListing, see kv.Hold.
func HoldWrites(ctx context.Context, leaders Leaders, shards []wire.Shard, forListing bool) Hold {
	deadline := time.Now().Add(holdTimeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	held := Hold{id: rand.Text(), by: make([]kv.ReplicaAdmin, len(shards))}
	err := await.All(shards, func(i int, shard wire.Shard) error {
		return leaders.Write(ctx, shard, func(ctx context.Context, to kv.Target) error {
			held.by[i] = to.Admin // even if the call fails: the leader may hold writes although its reply was lost
			err := to.Admin.HoldWrites(ctx, kv.Hold{ID: held.id, ForListing: forListing})
			if errors.As(err, new(*kv.TransportError)) && !time.Now().Before(deadline) {
				held.by[i] = nil // the node may hang, and its hold expires about now anyway
			}
			return err
		})
	})
	held.byAll = err == nil
	return held
}

// Release lets the held writes continue. Errors are ignored, because a hold also expires
// automatically.
func (h Hold) Release() {
	ctx, cancel := context.WithTimeout(context.Background(), holdTimeout)
	defer cancel()
	var running sync.WaitGroup
	for _, leader := range h.by {
		if leader != nil {
			running.Go(func() { _ = leader.ReleaseWrites(ctx, h.id) })
		}
	}
	running.Wait()
}

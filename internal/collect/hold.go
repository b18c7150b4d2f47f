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

const holdTimeout = time.Second // for all leaders to hold writes, or to let them go on

// Leaders calls the leader of a shard, with the retry rules of shardrouter.Shards.
type Leaders interface {
	Write(ctx context.Context, shard wire.Shard, try kv.Attempt) error
}

// Hold says which leaders hold writes.
type Hold struct {
	id    string
	by    []kv.ReplicaAdmin // by position of the shard; nil: none
	byAll bool
}

// HoldWrites has the leaders of all shards hold new writes. Where that fails, the reader goes on:
// it finds out by itself whether something was written. Release must follow. For forListing see
// kv.Hold.
func HoldWrites(ctx context.Context, leaders Leaders, shards []wire.Shard, forListing bool) Hold {
	deadline := time.Now().Add(holdTimeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	held := Hold{id: rand.Text(), by: make([]kv.ReplicaAdmin, len(shards))}
	err := await.All(shards, func(i int, shard wire.Shard) error {
		return leaders.Write(ctx, shard, func(ctx context.Context, to kv.Target) error {
			held.by[i] = to.Admin // also after an error: the reply may be lost, and the writes held
			err := to.Admin.HoldWrites(ctx, kv.Hold{ID: held.id, ForListing: forListing})
			if errors.As(err, new(*kv.TransportError)) && !time.Now().Before(deadline) {
				held.by[i] = nil // it may hang, and a hold ends by itself about now
			}
			return err
		})
	})
	held.byAll = err == nil
	return held
}

// Release lets the writes go on. Where that fails, they do so by themselves.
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

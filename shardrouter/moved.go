package shardrouter

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// After a shard splits, this node's slot table is briefly out of date. This file handles requests
// that the previous owner of a key has refused, by sending them to the new owner.

// followMove reports whether err names the shard that now owns key and ctx leaves time to retry
// there. It records the move, so that the key is routed to that shard from now on.
func (s *Shards) followMove(ctx context.Context, from wire.Shard, key []byte, err error) bool {
	refusal := slotMoved(err)
	if refusal == nil || refusal.MovedTo == 0 {
		return false
	}
	buckets, err := store.ParseBucketSet(refusal.Moved)
	if err != nil || !buckets.Has(store.BucketOf(key)) {
		return false
	}
	s.dir.learnMove(from, kv.Move{Buckets: buckets, To: refusal.MovedTo})
	return ctx.Err() == nil
}

func slotMoved(err error) *wire.Error {
	if refusal, ok := errors.AsType[*wire.Error](err); ok && refusal.Code == wire.CodeSlotMoved {
		return refusal
	}
	return nil
}

// AtKey calls try with the shard that has a key. If try fails because the key has moved, it
// is called again at once, with the shard that the refusal names.
func (s *Shards) AtKey(ctx context.Context, key []byte, try func(shard wire.Shard) error) error {
	for {
		shard, err := s.dir.Routing().ShardOf(key)
		if err == nil {
			err = try(shard)
		}
		if err == nil || !s.followMove(ctx, shard, key, err) {
			return err
		}
	}
}

// FollowMoves is like AtKey for a set of keys or buckets, which try must route by the current slot
// table. A refusal does not say which of them have moved, so FollowMoves waits for a newer table
// between calls. It gives up after the time that a request may wait for a leader, and returns the
// last error of try.
func (s *Shards) FollowMoves(ctx context.Context, try func() error) error {
	wait := s.newBackoff()
	for {
		news := s.dir.Changed() // get the channel before try reads the table, so that no change is missed
		err := try()
		if slotMoved(err) == nil {
			return err
		}
		s.dir.Refresh()
		if wait.Pause(ctx, news) != nil {
			return err
		}
	}
}

// WhileSplitting is like FollowMoves for a read of all shards. try must report whether the views
// that it got cover every bucket exactly once. If they do not, a split has moved keys between the
// reads, and try is called again.
func (s *Shards) WhileSplitting(ctx context.Context, try func(shards []wire.Shard) (fits bool, err error)) error {
	err := s.FollowMoves(ctx, func() error {
		fits, err := try(s.dir.Routing().Shards())
		if !fits && err == nil {
			return &wire.Error{Code: wire.CodeSlotMoved}
		}
		return err
	})
	if slotMoved(err) != nil {
		return wire.Errorf(wire.CodeNotReady, "a shard is splitting, and the new one has not answered yet: try again")
	}
	return err
}

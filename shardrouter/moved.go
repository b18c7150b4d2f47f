package shardrouter

import (
	"context"
	"errors"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// When a shard splits, the slot table of this node is old for a moment. What was refused by the old
// owner of a key is sent to the new one.

// followMove reports whether err says which shard has the key now, and there is time to go
// there. The key is routed to that shard from now on.
func (s *Shards) followMove(ctx context.Context, from wire.Shard, key []byte, err error) bool {
	refusal := slotMoved(err)
	if refusal == nil || refusal.MovedTo == 0 {
		return false
	}
	places, err := store.ParsePlaceSet(refusal.Moved)
	if err != nil || !places.Has(store.PlaceOf(key)) {
		return false
	}
	s.dir.learnMove(from, kv.Move{Places: places, To: refusal.MovedTo})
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

// FollowMoves is AtKey for a set of keys or places, which try routes by the present slot table. A
// refusal does not say which of them have moved, so it waits for a newer table in between, as long
// as a request may wait for a leader. It returns the last error of try.
func (s *Shards) FollowMoves(ctx context.Context, try func() error) error {
	wait := s.newBackoff()
	for {
		news := s.dir.Changed() // before routing: a change in between is not missed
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

// WhileSplitting is FollowMoves for a read of all shards. try reports whether their views fit
// together: if not, keys have moved between them.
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

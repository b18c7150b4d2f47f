package replica

import (
	"context"

	"github.com/gorilla/mux"

	"github.com/kvorum/kvorum/store"
	"github.com/kvorum/kvorum/wire"
)

// Paths of a split between nodes. store/split.go says what the commands do.
const (
	PathPlanSplit    = "/v1/shard/plan-split"    // shard 0
	PathAdvanceSplit = "/v1/shard/advance-split" // shard 0
	PathSplit        = "/v1/shard/split"         // the shard that splits
	PathReleasePart  = "/v1/shard/release-part"  // the shard that splits
)

func (r *Replica) splitRoutes(m *mux.Router) {
	for path, kind := range map[string]store.CommandKind{
		PathPlanSplit: store.CommandPlanSplit, PathAdvanceSplit: store.CommandAdvanceSplit, PathSplit: store.CommandSplit, PathReleasePart: store.CommandReleaseSplit,
	} {
		m.Path(path).Handler(posted(r, "split", func(ctx context.Context, split store.Split) (any, error) {
			return r.ChangeSplit(ctx, kind, split)
		}))
	}
}

// ChangeSplit carries out a command of a split. It may be repeated. CommandPlanSplit returns the
// split with the number of the new shard and the epoch. This replica must lead.
func (r *Replica) ChangeSplit(ctx context.Context, kind store.CommandKind, split store.Split) (store.Split, error) {
	applied, err := r.controller.Propose(ctx, store.Command{Kind: kind, Split: &split})
	if err != nil {
		return split, err
	}
	switch applied.Result.Code {
	case store.OK:
		if kind == store.CommandPlanSplit {
			split.NewShard, split.Epoch, split.State = applied.Result.Shard, applied.Result.Epoch, store.SplitPlanned
		}
		return split, nil
	case store.Uninitialised:
		return split, wire.Errorf(wire.CodeNotReady, "shard %d is being set up: try again", r.shard)
	default:
		return split, wire.Errorf(wire.CodeConflict, "shard %d can't split like this now: it has one slot only, or another split of it is not finished", split.Parent)
	}
}

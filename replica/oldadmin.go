package replica

import (
	"context"

	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/wire"
)

// Temporary: for callers that do not use kv.ReplicaAdmin yet.

// Paths between nodes that concern the members of a shard and of the cluster.
const (
	PathMembers    = "/v1/shard/members"     // GET: the committed members; POST: change one
	PathChangeNode = "/v1/shard/change-node" // shard 0
	PathTokens     = "/v1/shard/tokens"      // shard 0
)

// Paths of a split between nodes. store/split.go says what the commands do.
const (
	PathPlanSplit    = "/v1/shard/plan-split"    // shard 0
	PathAdvanceSplit = "/v1/shard/advance-split" // shard 0
	PathSplit        = "/v1/shard/split"         // the shard that splits
	PathReleasePart  = "/v1/shard/release-part"  // the shard that splits
)

// SnapshotIndex is the reply of PathSnapshot: the log index of this replica's latest snapshot.
type SnapshotIndex struct {
	Index uint64 `json:"index"`
}

type (
	admin        = Admin
	Registration = kv.Registration
	NodeChange   = kv.NodeChange
	TokenChange  = kv.TokenChange
)

func (r *Replica) Status() wire.NodeStatus { s, _ := r.admin.Status(context.Background()); return s }
func (r *Replica) Snapshot(ctx context.Context) (SnapshotIndex, error) {
	i, err := r.admin.Snapshot(ctx)
	return SnapshotIndex{i}, err
}

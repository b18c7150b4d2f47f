package node

import (
	"fmt"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/membership"
)

// addReplica creates a replica of an existing shard, and returns its Raft id. If the node has
// already created a replica for the same configuration, addReplica returns that replica's id,
// because the reply to an earlier request may have been lost. A replica that was created for a
// different configuration is not reused, because it may have been a member and been removed, and
// must not come back. In that case addReplica fails until removalLoop has deleted the old replica.
func (h *replicaHost) addReplica(wanted wire.NewReplica) (id string, err error) {
	h.making.Lock()
	defer h.making.Unlock()
	if h.closing || !h.hasJoined.Load() {
		return "", fmt.Errorf("node %s is starting or stopping: try again", h.cfg.Node)
	}
	if wanted.Parent != nil {
		return h.prepareSplit(wanted.Shard, *wanted.Parent)
	}
	if has, ok := h.member.Replica(wanted.Shard); ok {
		if !has.Joined || has.Configuration != wanted.Configuration {
			return "", fmt.Errorf("node %s still has replica %s of shard %d: try again when it is deleted",
				h.cfg.Node, has.ID, wanted.Shard)
		}
		if h.replicas.Get(wanted.Shard) == nil { // the earlier attempt recorded the replica, but failed to open it
			return has.ID, h.makeReplica(has, nil)
		}
		return has.ID, nil
	}
	made := membership.Replica{
		Shard:         wanted.Shard,
		ID:            kv.NewReplicaID(h.cfg.Node),
		Members:       wanted.Members,
		Joined:        true,
		Configuration: wanted.Configuration,
	}
	if err := h.makeReplica(made, nil); err != nil {
		return "", err
	}
	h.cfg.Logger.Info("made a replica of a shard", "shard", made.Shard, "replica", made.ID)
	return made.ID, nil
}

// has returns the Raft ids of the node's replicas, by shard.
func (h *replicaHost) has() map[wire.Shard]string {
	has := map[wire.Shard]string{}
	for _, made := range h.member.Replicas() {
		if !made.Removed {
			has[made.Shard] = made.ID
		}
	}
	return has
}

package node

import (
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/wire"
)

// maxNewReplicaBytes bounds the body of a request for a new replica.
const maxNewReplicaBytes = 1 << 20

// newReplicaHandler serves requests to make a replica; all others go to next.
func (h *replicaHost) newReplicaHandler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path != wire.PathNewReplica || req.Method != http.MethodPost {
			next.ServeHTTP(w, req)
			return
		}
		var wanted wire.NewReplica
		err := json.NewDecoder(http.MaxBytesReader(w, req.Body, maxNewReplicaBytes)).Decode(&wanted)
		if err == nil {
			wanted.ID, err = h.addReplica(wanted)
		}
		if err != nil {
			wire.NewProblem(wire.CodeConflict, err.Error()).Write(w)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(wanted) // fails only if the caller is gone
	})
}

// addReplica makes a replica of a shard that exists, and returns its id in Raft. If the node has
// made one for the same configuration already, it returns that one's: an earlier request for it may
// not have got its reply. One of another configuration may have been a member and been removed. It
// must not come back, and removalLoop deletes it.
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
			return "", fmt.Errorf("node %s still has replica %s of shard %d: try again when it is deleted", h.cfg.Node, has.ID, wanted.Shard)
		}
		if h.replicas.Get(wanted.Shard) == nil { // it could not be opened the last time
			return has.ID, h.makeReplica(has, nil)
		}
		return has.ID, nil
	}
	made := membership.Replica{Shard: wanted.Shard, ID: controller.NewReplicaID(h.cfg.Node), Members: wanted.Members, Joined: true, Configuration: wanted.Configuration}
	if err := h.makeReplica(made, nil); err != nil {
		return "", err
	}
	h.cfg.Logger.Info("made a replica of a shard", "shard", made.Shard, "replica", made.ID)
	return made.ID, nil
}

// has are the Raft ids of the node's replicas, by shard.
func (h *replicaHost) has() map[uint32]string {
	has := map[uint32]string{}
	for _, made := range h.member.Replicas() {
		if !made.Removed {
			has[made.Shard] = made.ID
		}
	}
	return has
}

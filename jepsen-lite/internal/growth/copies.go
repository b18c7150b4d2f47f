package growth

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
)

// copies measures how much data is copied while replicas move between nodes.
type copies struct {
	cluster *cluster.Cluster
	// counted is how many copies of its shard each replica has received, by shard and Raft id. A
	// new replica counts as at least one copy even if it loaded no snapshot, because a small shard
	// is copied through its log.
	counted  map[string]int
	bytes    int64 // total size of the copies, each measured when it was counted
	replicas int   // number of new replicas
	repeated int   // snapshots that replicas loaded beyond the one copy that a new replica needs
	now      wire.ClusterStatus
}

// newCopies starts a measurement. The replicas that already exist do not count as copies.
func newCopies(ctx context.Context, c *cluster.Cluster) (*copies, error) {
	s := &copies{cluster: c, counted: map[string]int{}}
	err := s.look(ctx)
	for id := range s.counted {
		s.counted[id] = 0 // the replica existed before the measurement
	}
	if err == nil {
		err = s.countSnapshots(ctx)
	}
	s.bytes, s.replicas, s.repeated = 0, 0, 0
	return s, err
}

func replicaKey(r *wire.NodeStatus) string { return fmt.Sprintf("%d %s", r.Shard, r.ReplicaID) }

// look fetches the status of the cluster, and counts each replica that it has not seen before as
// one copy.
func (s *copies) look(ctx context.Context) (err error) {
	if s.now, err = s.cluster.Nodes[0].ClusterStatus(ctx); err != nil {
		return err
	}
	for _, shard := range s.now.Shards {
		for _, r := range shard.Replicas {
			if r.Status == nil {
				continue
			}
			id := replicaKey(r.Status)
			if _, known := s.counted[id]; !known {
				s.counted[id], s.replicas, s.bytes = 1, s.replicas+1, s.bytes+sizeOf(shard)
			}
		}
	}
	return nil
}

// countSnapshots counts the snapshots that the replicas of the last look have loaded, beyond the
// copies that are counted already.
func (s *copies) countSnapshots(ctx context.Context) error {
	for _, shard := range s.now.Shards {
		for _, r := range shard.Replicas {
			at := slices.IndexFunc(s.cluster.Nodes, func(n *cluster.Node) bool { return n.Name == r.ID })
			if r.Status == nil || at < 0 {
				return fmt.Errorf("the replica of shard %d on %s does not answer", shard.Shard, r.ID)
			}
			loaded, err := s.cluster.Nodes[at].SnapshotsRestored(ctx, shard.Shard)
			if err != nil {
				return err
			}
			if id := replicaKey(r.Status); loaded > s.counted[id] {
				more := loaded - s.counted[id]
				s.counted[id], s.repeated, s.bytes = loaded, s.repeated+more, s.bytes+int64(more)*sizeOf(shard)
			}
		}
	}
	return nil
}

// sizeOf returns the number of bytes in a shard, as its fullest replica says.
func sizeOf(shard wire.ShardStatus) (most int64) {
	for _, r := range shard.Replicas {
		if r.Status != nil {
			most = max(most, int64(r.Status.Bytes))
		}
	}
	return most
}

// untilSettled waits until the given number of nodes have replicas and no replica remains to be
// moved.
func (s *copies) untilSettled(ctx context.Context, nodes int) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	return cluster.WaitFor(ctx, fmt.Sprintf("replicas on %d nodes", nodes), func(ctx context.Context) error {
		// Fetch the plan before the status. The last move may begin between the two requests. In
		// the opposite order, the status would not show that move yet and the plan would no longer
		// show it.
		plan, err := s.cluster.Nodes[0].Plan(ctx)
		if err := errors.Join(err, s.look(ctx)); err != nil {
			return err
		}
		for _, step := range plan.Steps {
			if step.Bytes > 0 {
				err = errors.Join(err, errors.New(step.Step))
			}
		}
		if used := s.nodesInUse(); used != nodes {
			err = errors.Join(err, fmt.Errorf("%d nodes have replicas", used))
		}
		if err := errors.Join(err, cluster.Whole(s.now, len(s.now.Shards), 3)); err != nil {
			return err
		}
		return s.countSnapshots(ctx)
	})
}

func (s *copies) nodesInUse() int {
	used := map[string]bool{}
	for _, shard := range s.now.Shards {
		for _, r := range shard.Replicas {
			used[r.ID] = true
		}
	}
	return len(used)
}

// bytesOn returns the size of all replicas on a node.
func (s *copies) bytesOn(node string) (sum int64) {
	for _, shard := range s.now.Shards {
		for _, r := range shard.Replicas {
			if r.ID == node {
				sum += sizeOf(shard)
			}
		}
	}
	return sum
}

// leastToSpread returns the minimum number of bytes that must be copied to the new nodes so that
// all nodes hold the same amount. This is the new nodes' fraction of the total size of all
// replicas.
func (s *copies) leastToSpread(newNodes int) int64 {
	var all int64
	for _, shard := range s.now.Shards {
		all += sizeOf(shard) * int64(len(shard.Replicas))
	}
	return all * int64(newNodes) / int64(s.nodesInUse())
}

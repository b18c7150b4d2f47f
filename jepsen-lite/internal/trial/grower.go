package trial

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/jepsen-lite/internal/cluster"
	"github.com/kvorum/kvorum/wire"
)

// grower is the part of nemesis.Grower that needs only the HTTP API. So it is the same for
// processes and containers.
type grower struct {
	// reachable returns where requests can be sent now.
	reachable func() []*cluster.Node
}

// replicasOfShard is how many replicas each shard should have.
const replicasOfShard = 3

func (g grower) Split(ctx context.Context, shard int) (proof string, err error) {
	return proof, g.atAny(ctx, fmt.Sprintf("shard %d to be split", shard), func(ctx context.Context, n *cluster.Node) error {
		split, err := n.Split(ctx, uint32(shard))
		proof = fmt.Sprintf("shard %d hands %d slots to the new shard %d", shard, split.Slots, split.NewShard)
		return err
	})
}

// atAny repeats a request to the nodes that run until one of them carries it out.
func (g grower) atAny(ctx context.Context, what string, ask func(context.Context, *cluster.Node) error) error {
	return cluster.WaitFor(ctx, what, func(ctx context.Context) error {
		errs := []error{errors.New("no node does it")}
		for _, n := range g.reachable() {
			err := ask(ctx, n)
			if err == nil {
				return nil
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	})
}

// waitStatus waits until the status of the cluster at some node is as wanted.
func (g grower) waitStatus(ctx context.Context, what string, check func(wire.ClusterStatus) error) error {
	return g.atAny(ctx, what, func(ctx context.Context, n *cluster.Node) error {
		status, err := n.ClusterStatus(ctx)
		if err != nil {
			return err
		}
		return check(status)
	})
}

func (g grower) Whole(ctx context.Context) error {
	return g.waitStatus(ctx, "three replicas of each shard", func(status wire.ClusterStatus) error {
		return cluster.Whole(status, len(status.Shards), replicasOfShard)
	})
}

func (g grower) Drain(ctx context.Context, node string) error {
	return g.atAny(ctx, node+" to be drained", func(ctx context.Context, n *cluster.Node) error { return n.Drain(ctx, node) })
}

func (g grower) Remove(ctx context.Context, node string) error {
	return g.atAny(ctx, node+" to be removed", func(ctx context.Context, n *cluster.Node) error {
		refusal := n.Remove(ctx, node)
		if refusal == nil {
			return nil
		}
		plan, err := n.Plan(ctx) // an earlier request of unknown outcome may have removed it
		if err == nil && len(plan.Nodes) > 0 && !slices.ContainsFunc(plan.Nodes, func(p wire.PlacementNode) bool { return p.Name == node }) {
			return nil
		}
		return refusal
	})
}

func (g grower) Moving(ctx context.Context) (proof string, err error) {
	err = g.waitStatus(ctx, "a replica to move", func(status wire.ClusterStatus) error {
		for _, shard := range status.Shards {
			for _, r := range shard.Replicas {
				if r.Status != nil && len(r.Status.Configuration.Learners) > 0 {
					proof = fmt.Sprintf("while shard %d had the learner %s", shard.Shard, r.Status.Configuration.Learners[0])
					return nil
				}
			}
		}
		return errors.New("no shard has a learner")
	})
	return proof, err
}

func (g grower) HasReplicas(ctx context.Context, node string) error {
	return g.waitStatus(ctx, node+" to get a replica", func(status wire.ClusterStatus) error {
		for _, shard := range status.Shards {
			if slices.ContainsFunc(shard.Replicas, func(r wire.ReplicaStatus) bool { return r.ID == node && ready(r) == nil }) {
				return nil
			}
		}
		return errors.New("it has none that is ready")
	})
}

package manager

import (
	"context"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// A read replica is a learner on a non-voting node. When an ordinary learner has caught up, it is
// promoted to voter. When a read replica has caught up, it is instead listed in the slot table, and
// routers begin to send reads to it.

func (o *observation) isNonVoting(node string) bool {
	return slices.ContainsFunc(o.table.Nodes, func(n wire.Node) bool { return n.Name == node && n.NonVoting })
}

// servesReads reports whether a learner is a read replica that has caught up at some point. Like a
// voter, a read replica stays in the slot table while it is briefly down.
func (o *observation) servesReads(shard wire.Shard, id string) bool {
	node := kv.NodeOf(id)
	isListed := slices.ContainsFunc(o.table.ReadReplicas[shard], func(m wire.Member) bool { return m.ID == node })
	return o.isNonVoting(node) && (isListed || o.isReady(shard, id))
}

// registerReadReplicas updates the slot table so that it lists the read replicas that were
// observed.
func (b *balancer) registerReadReplicas(ctx context.Context, o observation) {
	for _, s := range o.cluster.Shards {
		registration := kv.Registration{Shard: s.Number, ReadReplicas: true}
		for _, n := range o.table.Nodes {
			if slices.Contains(s.ReadReplicas, n.Name) {
				registration.Members = append(registration.Members, kv.MemberOf(n))
			}
		}
		if slices.Equal(registration.Members, o.table.ReadReplicas[registration.Shard]) {
			continue
		}
		err := b.shards.Write(ctx, 0, func(ctx context.Context, to kv.Target) error {
			return to.Admin.Register(ctx, registration)
		})
		if err != nil {
			b.log.Info("the read replicas of a shard are not registered yet", "shard", s.Number, "error", err)
			return
		}
	}
}

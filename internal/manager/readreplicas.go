package manager

import (
	"context"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// A read replica is a learner on a non-voting node. Where another learner gets a vote, it gets a
// place in the slot table, and routers begin to send reads to it.

func (o *observation) isNonVoting(node string) bool {
	return slices.ContainsFunc(o.table.Nodes, func(n wire.Node) bool { return n.Name == node && n.NonVoting })
}

// servesReads reports whether a learner is a read replica that has caught up once. One that is down
// for a moment stays in the slot table, as a voter does.
func (o *observation) servesReads(shard wire.Shard, id string) bool {
	node := kv.NodeOf(id)
	isListed := slices.ContainsFunc(o.table.ReadReplicas[shard], func(m wire.Member) bool { return m.ID == node })
	return o.isNonVoting(node) && (isListed || o.isReady(shard, id))
}

// registerReadReplicas corrects the read replicas in the slot table.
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
		err := b.shards.Write(ctx, 0, func(ctx context.Context, to kv.Target) error { return to.Admin.Register(ctx, registration) })
		if err != nil {
			b.log.Info("the read replicas of a shard are not registered yet", "shard", s.Number, "error", err)
			return
		}
	}
}

package shardrouter

import (
	"github.com/kvorum/kvorum/replica/controller"
	"github.com/kvorum/kvorum/wire"
)

// copies says how far each new replica has come, in the order of the shards.
func (o *observed) copies() (all []wire.ReplicaCopy) {
	for _, s := range o.cluster.Shards {
		leader := o.leaders[uint32(s.Number)]
		for _, id := range leader.Configuration.Learners {
			if !o.isLost(leader.Shard, id) {
				all = append(all, o.copyTo(leader, id))
			}
		}
	}
	return all
}

// copyTo describes one learner. A leader of an older release does not tell of its snapshots, so
// then only the entries are known.
func (o *observed) copyTo(leader wire.NodeStatus, id string) wire.ReplicaCopy {
	c := wire.ReplicaCopy{Shard: leader.Shard, Node: controller.NodeOf(id)}
	for _, transfer := range leader.SnapshotTransfers {
		if transfer.To == id {
			c.SnapshotSentBytes, c.SnapshotBytes = transfer.SentBytes, transfer.Bytes
		}
	}
	if learner := o.replicaOn(c.Node, c.Shard); learner.ReplicaID == id {
		// The learner may have answered later than its leader, and so be ahead.
		behind := leader.CommitIndex - min(learner.AppliedIndex, leader.CommitIndex)
		c.EntriesBehind = &behind
	}
	return c
}

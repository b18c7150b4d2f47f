package shardrouter

import (
	"cmp"
	"slices"

	"github.com/kvorum/kvorum/placement"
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

// maxIncomingBytes is how much data is copied to one node at the same time, unless it is one shard.
// Loading several large shards at once delays the writes of the node's other replicas.
const maxIncomingBytes = 64 << 20

// incomingBytes is, by node, the size of the shards that are being copied to it.
type incomingBytes map[string]int64

// incoming leaves out learners that have caught up. They may wait for a vote until another step of
// their shard is done, so two shards could wait for each other.
func (o *observed) incoming() incomingBytes {
	bytes := incomingBytes{}
	for _, leader := range o.leaders {
		for _, id := range leader.Configuration.Learners {
			if !o.isLost(leader.Shard, id) && !o.isReady(leader.Shard, id) {
				bytes[controller.NodeOf(id)] += int64(leader.Bytes)
			}
		}
	}
	return bytes
}

// admit reports whether a step may be taken now. If it begins a copy, admit counts it.
func (bytes incomingBytes) admit(o *observed, step placement.Step) bool {
	leader := o.leaders[uint32(step.Shard)]
	if step.Kind != placement.AddReplica || memberOn(leader, step.Node) != "" {
		return true
	}
	before := bytes[step.Node]
	if before > 0 && before+step.Bytes > maxIncomingBytes && !o.isUrgent(leader) {
		return false
	}
	bytes[step.Node] += step.Bytes
	return true
}

// isUrgent reports whether a shard has too few voters that answer, or a split may wait for its
// moves.
func (o *observed) isUrgent(leader wire.NodeStatus) bool {
	for part, parent := range o.parents {
		if leader.Shard == part || leader.Shard == parent {
			return true
		}
	}
	answering := slices.DeleteFunc(o.shard(leader).Voters, func(node string) bool { return o.reports[node] == nil })
	return len(answering) < cmp.Or(o.cluster.Factor, placement.DefaultFactor)
}

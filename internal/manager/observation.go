package manager

import (
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/placement"
)

// observation is the cluster as one pass sees it.
type observation struct {
	reports map[string]*wire.NodeReport    // by node; nil: it did not answer
	leaders map[wire.Shard]wire.NodeStatus // by shard: what its leader says
	cluster placement.Cluster
	parents map[wire.Shard]wire.Shard // of shards whose split is not finished
	wiped   []wire.Node               // nodes that have lost their data, and belong to no cluster now

	table  wire.Table   // older than the reports
	shards []wire.Shard // in the table, also those without a leader
}

func (o *observation) addNode(n wire.Node, report *wire.NodeReport, unreachable time.Duration) {
	node := placement.Node{Name: n.Name, Zone: n.Zone, UnreachableFor: unreachable, Draining: n.Draining, NonVoting: n.NonVoting}
	if report != nil {
		node.Capacity, node.FreeBytes = int64(report.Capacity), int64(report.Quota)
		for _, s := range report.Replicas {
			node.FreeBytes -= int64(s.Bytes)
			// A leader that has not applied its log yet does not know the members of its shard.
			if known, has := o.leaders[s.Shard]; s.Role == "leader" && s.Configuration.Index > 0 && (!has || s.Term > known.Term) {
				o.leaders[s.Shard] = s
			}
		}
	}
	o.cluster.Nodes = append(o.cluster.Nodes, node)
}

func (o *observation) shard(leader wire.NodeStatus) placement.Shard {
	s := placement.Shard{Number: leader.Shard, Bytes: int64(leader.Bytes), Leader: leader.Node}
	for _, id := range leader.Configuration.Voters {
		if !o.isLost(leader.Shard, id) {
			s.Voters = append(s.Voters, kv.NodeOf(id))
		}
	}
	for _, id := range leader.Configuration.Learners {
		switch node := kv.NodeOf(id); {
		case o.isLost(leader.Shard, id):
		case !o.isNonVoting(node):
			s.Learners = append(s.Learners, node)
		case o.servesReads(leader.Shard, id):
			s.ReadReplicas = append(s.ReadReplicas, node)
		default:
			s.NewReadReplicas = append(s.NewReadReplicas, node)
		}
	}
	return s
}

// reserveForLearners takes what is still to be copied from the capacity of their nodes.
func (o *observation) reserveForLearners(s placement.Shard) {
	for i := range o.cluster.Nodes {
		if n := &o.cluster.Nodes[i]; slices.Contains(s.Learners, n.Name) || slices.Contains(s.NewReadReplicas, n.Name) {
			n.FreeBytes -= max(0, s.Bytes-int64(o.replicaOn(n.Name, s.Number).Bytes))
		}
	}
}

// replicaOn is what a node says of its replica of a shard; the zero value if it says nothing.
func (o *observation) replicaOn(node string, shard wire.Shard) wire.NodeStatus {
	if report := o.reports[node]; report != nil {
		for _, s := range report.Replicas {
			if s.Shard == shard {
				return s
			}
		}
	}
	return wire.NodeStatus{}
}

// isLost reports whether a member of a shard is gone for good: its node answers, and does not have
// it. So its disk was lost, or it was never made. A node that was down while the shard was split
// off makes its replica when it has applied the split.
func (o *observation) isLost(shard wire.Shard, id string) bool {
	report := o.reports[kv.NodeOf(id)]
	if report == nil || !report.Joined || report.Has[shard] == id {
		return false
	}
	parent, splitting := o.parents[shard]
	return !splitting || report.Has[parent] != id || report.Has[shard] != ""
}

// isReady reports whether a member of a shard has caught up and can serve.
func (o *observation) isReady(shard wire.Shard, id string) bool {
	report := o.reports[kv.NodeOf(id)]
	return report != nil && slices.ContainsFunc(report.Replicas, func(s wire.NodeStatus) bool { return s.Shard == shard && s.ReplicaID == id && s.Ready })
}

// needsVote reports whether the voters that remain after the removal of a ready one would have no
// ready majority. A plan does not see that: a node that starts answers before its replicas do.
func (o *observation) needsVote(leader wire.NodeStatus, id string) bool {
	voters := leader.Configuration.Voters
	ready := slices.DeleteFunc(slices.Clone(voters), func(voter string) bool { return !o.isReady(leader.Shard, voter) })
	return slices.Contains(ready, id) && 2*(len(ready)-1) <= len(voters)-1
}

// memberOn is the Raft id of a shard's member on a node; "" if there is none.
func memberOn(leader wire.NodeStatus, node string) string {
	for _, id := range slices.Concat(leader.Configuration.Voters, leader.Configuration.Learners) {
		if kv.NodeOf(id) == node {
			return id
		}
	}
	return ""
}

// isReplacingNode reports whether a node that leaves still has a replica: it has been unreachable
// for long, or somebody drains it. A split may be waiting for just that node, if its disk is full.
// Each shard counts: the old one keeps its replicas until the moves of the new one have ended.
func (o *observation) isReplacingNode() bool {
	return slices.ContainsFunc(o.cluster.Nodes, func(n placement.Node) bool {
		leaves := !n.NonVoting && (n.UnreachableFor >= o.cluster.ReplaceAfter || n.Draining)
		for _, leader := range o.leaders {
			if leaves && memberOn(leader, n.Name) != "" {
				return true
			}
		}
		return false
	})
}

// mayStop returns an error if a shard would have no majority while a node is stopped.
func (o *observation) mayStop(node string, shards []wire.Shard) error {
	for _, shard := range shards {
		if _, led := o.leaders[shard]; !led {
			return fmt.Errorf("shard %d has no leader at the moment: wait until it has one", shard)
		}
	}
	if err := placement.MayStop(o.cluster, node); err != nil {
		return err
	}
	// A replica that has not caught up cannot replace the one that stops.
	for _, s := range o.cluster.Shards {
		if !slices.Contains(s.Voters, node) {
			continue
		}
		ready, behind := 0, ""
		for _, other := range s.Voters {
			switch {
			case other == node:
			case o.isUpToDate(o.leaders[s.Number], other):
				ready++
			default:
				behind = other
			}
		}
		if 2*ready <= len(s.Voters) {
			return fmt.Errorf("without node %s there is no majority of shard %d: first wait until node %s is ready", node, s.Number, behind)
		}
	}
	return nil
}

// maxLag is how many entries a replica may lack and still count as up to date. The nodes do not
// answer at the same moment.
const maxLag = 500

// isUpToDate reports whether a node's replica is ready, and follows this leader closely.
func (o *observation) isUpToDate(leader wire.NodeStatus, node string) bool {
	s := o.replicaOn(node, leader.Shard)
	return o.isReady(leader.Shard, memberOn(leader, node)) && s.Leader == leader.Node && s.LastLogIndex+maxLag >= leader.CommitIndex
}

// copies says how far each new replica has come, in the order of the shards.
func (o *observation) copies() (all []wire.ReplicaCopy) {
	for _, s := range o.cluster.Shards {
		leader := o.leaders[s.Number]
		for _, id := range leader.Configuration.Learners {
			if !o.isLost(leader.Shard, id) && !slices.Contains(s.ReadReplicas, kv.NodeOf(id)) {
				all = append(all, o.copyTo(leader, id))
			}
		}
	}
	return all
}

// copyTo describes one learner.
func (o *observation) copyTo(leader wire.NodeStatus, id string) wire.ReplicaCopy {
	c := wire.ReplicaCopy{Shard: leader.Shard, Node: kv.NodeOf(id)}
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

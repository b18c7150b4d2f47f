package manager

import (
	"fmt"
	"slices"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/diagnosis"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/internal/placement"
)

// observation is the state of the cluster as seen in one reconcile pass.
type observation struct {
	reports map[string]*wire.NodeReport    // by node; nil if the node did not answer
	leaders map[wire.Shard]wire.NodeStatus // by shard: the status that its leader reported
	cluster placement.Cluster
	parents map[wire.Shard]wire.Shard // maps the new shard of each unfinished split to the old shard
	wiped   []wire.Node               // nodes that have lost their data, and belong to no cluster now

	table  wire.Table   // read before the reports were requested
	shards []wire.Shard // all shards in the table, including those without a leader
}

func (o *observation) addNode(n wire.Node, report *wire.NodeReport, unreachable time.Duration) {
	node := placement.Node{
		Name:           n.Name,
		Zone:           n.Zone,
		UnreachableFor: unreachable,
		Draining:       n.Draining,
		NonVoting:      n.NonVoting,
	}
	if report != nil {
		node.Capacity, node.FreeBytes = int64(report.Capacity), int64(report.Quota)
		for _, s := range report.Replicas {
			node.FreeBytes -= int64(s.Bytes)
			// A leader that has not applied its log yet does not know the members of its shard.
			known, has := o.leaders[s.Shard]
			if s.Role == "leader" && s.Configuration.Index > 0 && (!has || s.Term > known.Term) {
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

// reserveForLearners subtracts the bytes that the shard's learners have yet to receive from the
// free space of their nodes.
func (o *observation) reserveForLearners(s placement.Shard) {
	for i := range o.cluster.Nodes {
		if n := &o.cluster.Nodes[i]; slices.Contains(s.Learners, n.Name) || slices.Contains(s.NewReadReplicas, n.Name) {
			n.FreeBytes -= max(0, s.Bytes-int64(o.replicaOn(n.Name, s.Number).Bytes))
		}
	}
}

// replicaOn returns the status that a node reported for its replica of a shard, or the zero value
// if it reported none.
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

// isLost reports whether a member of a shard is permanently gone, which is the case if its node
// answers but does not have the replica. Either the node has lost its disk, or the replica was
// never created. The exception is the new shard of an unfinished split: a node that was down during
// the split still creates its replica when it applies the split entry.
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
	return report != nil && slices.ContainsFunc(report.Replicas, func(s wire.NodeStatus) bool {
		return s.Shard == shard && s.ReplicaID == id && s.Ready
	})
}

// needsVote reports whether id is a ready voter whose removal would leave the shard without a
// majority of up-to-date voters. Package placement cannot detect this, because it knows only which
// nodes are reachable, and a starting node answers before its replicas are ready.
func (o *observation) needsVote(leader wire.NodeStatus, id string) bool {
	voters := leader.Configuration.Voters
	others := slices.DeleteFunc(slices.Clone(voters), func(voter string) bool {
		return voter == id || !o.isUpToDate(leader, voter)
	})
	return slices.Contains(voters, id) && o.isReady(leader.Shard, id) && 2*len(others) <= len(voters)-1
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

// isReplacingNode reports whether a voting node that is being drained, or has been unreachable for
// too long, still has a replica. In that case the balancer also moves the replicas of splitting
// shards, because a split may be waiting for that very node, for example if its disk is full. A
// replica of any shard counts, because the old shard of a split keeps its replicas until the new
// shard's moves have finished.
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
		leader, remedy := o.leaders[s.Number], ""
		var ready []string
		for _, other := range s.Voters {
			unreached := slices.IndexFunc(ready, func(n string) bool { return o.isLinkBroken(n, other) })
			switch id := memberOn(leader, other); {
			case other == node:
			case unreached >= 0:
				remedy = fmt.Sprintf("repair the link between the nodes %s and %s", ready[unreached], other)
			case o.isLinkBroken(leader.Node, other):
				remedy = fmt.Sprintf("repair the link between the nodes %s and %s", leader.Node, other)
			case o.isUpToDate(leader, id):
				ready = append(ready, other)
			default:
				remedy = fmt.Sprintf("wait until node %s %s", other, o.awaitedState(leader, id))
			}
		}
		if 2*len(ready) <= len(s.Voters) {
			return fmt.Errorf("without node %s there is no majority of shard %d: first %s", node, s.Number, remedy)
		}
	}
	return nil
}

// isLinkBroken reports whether one of two nodes reaches the other only through a third node. Raft's
// messages do not take that way.
func (o *observation) isLinkBroken(a, b string) bool {
	relays := func(from, to string) bool {
		return o.reports[from] != nil && slices.Contains(o.reports[from].Symptoms.RelayedNodes, to)
	}
	return relays(a, b) || relays(b, a)
}

// awaitedState completes the sentence "wait until node n1" for a member that is not up to date.
func (o *observation) awaitedState(leader wire.NodeStatus, id string) string {
	if follower, known := leader.Follower(id); known && o.isReady(leader.Shard, id) && diagnosis.Lags(follower) {
		return "has caught up; it " + diagnosis.DescribeLag(follower)
	}
	return "is ready"
}

// isUpToDate reports whether a member is ready, and follows this leader closely.
func (o *observation) isUpToDate(leader wire.NodeStatus, id string) bool {
	follower, hasAnswered := leader.Follower(id)
	return o.isReady(leader.Shard, id) && o.replicaOn(kv.NodeOf(id), leader.Shard).Leader == leader.Node &&
		(id == leader.ReplicaID || (hasAnswered && !diagnosis.Lags(follower)))
}

// copies returns the progress of every replica that is being added, ordered by shard.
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

// copyTo returns the progress of the learner with the given id.
func (o *observation) copyTo(leader wire.NodeStatus, id string) wire.ReplicaCopy {
	c := wire.ReplicaCopy{Shard: leader.Shard, Node: kv.NodeOf(id)}
	follower, _ := leader.Follower(id)
	c.SnapshotSentBytes, c.SnapshotBytes = follower.SnapshotSentBytes, follower.SnapshotBytes
	if learner := o.replicaOn(c.Node, c.Shard); learner.ReplicaID == id {
		// The learner may have answered later than its leader, and so be ahead.
		behind := leader.CommitIndex - min(learner.AppliedIndex, leader.CommitIndex)
		c.EntriesBehind = &behind
	}
	return c
}

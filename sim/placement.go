package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kvorum/kvorum/internal/placement"
	"github.com/kvorum/kvorum/sim/internal/tap"
	"github.com/kvorum/kvorum/sim/schedule"
)

// mostReplicas is how many replicas a shard has if there are enough nodes.
const mostReplicas = 3

// firstVoters returns the names of the nodes with the first replicas of each shard of a new
// cluster. Later the cluster moves replicas by itself.
func firstVoters(shards, nodes int) map[uint32][]string {
	var places []placement.Node
	for i := range nodes {
		places = append(places, placement.Node{Name: schedule.NodeName(i)})
	}
	voters := map[uint32][]string{}
	for shard, first := range placement.Create(places, shards, mostReplicas) {
		voters[uint32(shard)] = first.Voters
	}
	return voters
}

// replica names a replica: a node can have one of each shard.
type replica struct {
	shard int
	node  *Node
}

// String names the replica in the texts of failures.
func (r replica) String() string { return fmt.Sprintf("%s, shard %d", r.node.Name, r.shard) }

// shard returns the nodes whose replicas vote in the shard.
func (w *Simulation) shard(shard int) []*Node { return w.nodesOf(w.monitor.tap.Voters(uint32(shard))) }

// nodesOf returns the nodes of the replicas with these ids.
func (w *Simulation) nodesOf(ids []string) (list []*Node) {
	for _, id := range ids {
		if n := w.node(tap.NodeOf(id)); n != nil {
			list = append(list, n)
		}
	}
	return list
}

// shardNumbers returns the numbers of all shards, also of those that a split has made.
func (w *Simulation) shardNumbers() (list []int) {
	for _, shard := range w.monitor.tap.Shards() {
		list = append(list, int(shard))
	}
	return list
}

// hasReplica reports whether the node has a replica that votes in the shard.
func (n *Node) hasReplica(shard int) bool { return slices.Contains(n.simulation.shard(shard), n) }

// shards returns the numbers of the shards in which the node has a replica that votes.
func (n *Node) shards() (list []int) {
	for _, shard := range n.simulation.shardNumbers() {
		if n.hasReplica(shard) {
			list = append(list, shard)
		}
	}
	return list
}

// hasMajority reports whether the nodes in the set with a good disk are a majority of each shard.
func (w *Simulation) hasMajority(set map[*Node]bool) bool {
	return !slices.ContainsFunc(w.shardNumbers(), func(shard int) bool { return !isMajority(set, w.shard(shard)) })
}

func isMajority(set map[*Node]bool, all []*Node) bool {
	good := 0
	for _, n := range all {
		if set[n] && !n.hasLostDisk() {
			good++
		}
	}
	return good > len(all)/2
}

// allReplicas returns the replicas of all shards that vote.
func (w *Simulation) allReplicas() (list []replica) {
	for _, shard := range w.shardNumbers() {
		for _, n := range w.shard(shard) {
			list = append(list, replica{shard, n})
		}
	}
	return list
}

// shardOfPath returns the shard whose replica has this file, or noShard.
func shardOfPath(path string) int {
	var shard int
	if _, err := fmt.Sscanf(strings.TrimPrefix(path, dataFolder+"/"), "shard-%d/", &shard); err != nil {
		return noShard
	}
	return shard
}

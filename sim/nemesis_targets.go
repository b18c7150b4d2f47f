package sim

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/kvorum/kvorum/sim/schedule"
)

// This file finds the nodes and the shard that a fault affects.

// Names of shards that are known only when a fault begins.
const (
	eventShard  = "event"  // that of its event, or else the busy one
	busyShard   = "busy"   // that of the last log entry, so mostly one with keys of the workload
	newestShard = "newest" // the one with the highest number
)

// shardNamed returns the shard for a number or one of the names above.
func (x *nemesis) shardNamed(name string) int {
	switch {
	case name == newestShard:
		return slices.Max(x.simulation.shardNumbers())
	case name == eventShard && x.eventShard != noShard:
		return x.eventShard
	case name == eventShard || name == busyShard:
		return x.busyShard
	}
	shard, _ := strconv.Atoi(name)
	return shard
}

// resolve returns the nodes for the names in a schedule, each once. Without names, or if nobody has
// their roles, it is the node of the event.
func (x *nemesis) resolve(list []string, on *Node) (nodes []*Node) {
	for _, name := range list {
		for _, n := range x.nodesNamed(name) {
			if n != nil && !slices.Contains(nodes, n) {
				nodes = append(nodes, n)
			}
		}
	}
	if on != nil && len(nodes) == 0 {
		return []*Node{on}
	}
	return nodes
}

// nodesNamed knows n1, all, leader:0, follower:0, shard:0, and the roles of package steps.
func (x *nemesis) nodesNamed(name string) []*Node {
	role, shard, ofShard := strings.Cut(name, ":")
	switch {
	case name == "all":
		return x.simulation.present()
	case !ofShard:
		return []*Node{cmp.Or(x.simulation.node(name), x.roles[name])}
	case slices.Contains(x.simulation.shardNumbers(), x.shardNamed(shard)):
		return x.ofRole(role, x.shardNamed(shard))
	}
	return nil
}

// subject is the shard that a fault is about: the one that its nodes name, such as leader:1, or one
// that its first node leads, or one of which this node has a replica.
func (x *nemesis) subject(inj *injection) int {
	for _, name := range inj.fault.Nodes {
		if _, rest, found := strings.Cut(name, ":"); found {
			return x.shardNamed(rest)
		}
	}
	own := inj.nodes[0].shards()
	for _, shard := range own {
		if inj.nodes[0].leads[shard] {
			return shard
		}
	}
	return slices.Max(append(own[:min(1, len(own))], 0))
}

func (x *nemesis) ofRole(role string, shard int) []*Node {
	all := x.simulation.shard(shard)
	if len(all) == 0 {
		return nil
	}
	leader := cmp.Or(x.simulation.leaders[shard], all[0])
	switch role {
	case "shard":
		return all
	case "leader":
		return []*Node{leader}
	}
	if followers := without(all, leader); len(followers) > 0 {
		return []*Node{followers[x.random.IntN(len(followers))]}
	}
	return nil
}

// label names a fault and its nodes.
func label(f *schedule.Fault, nodes []*Node) string {
	words := []string{f.ID}
	for _, n := range nodes {
		words = append(words, n.Name)
	}
	return strings.Join(words, " ")
}

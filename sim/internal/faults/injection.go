package faults

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/schedule"
)

// injection is one occurrence of a fault. Its methods are what fault classes are made of.
type injection struct {
	*cluster.Cluster
	fault *schedule.Fault
	nodes []*cluster.Node // the affected ones
	draw  *rand.Rand
	fired map[string]int // by class: how often it had an effect
}

// countEffect counts that a fault had an effect.
func (inj *injection) countEffect() { inj.fired[inj.fault.ID]++ }

// countIfGrown returns a function that ends the fault, and counts it if the sum has grown since
// now.
func (inj *injection) countIfGrown(sum func() int64, end func()) func() {
	before := sum()
	return func() {
		if sum() > before {
			inj.countEffect()
		}
		end()
	}
}

func allOf(ends []func()) func() {
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

// Names of shards that are known only when a fault begins.
const (
	eventShard  = "event"  // that of its event, or else the busy one
	busyShard   = "busy"   // that of the last log entry, so mostly one with keys of the workload
	newestShard = "newest" // the one with the highest number
)

// shardNamed returns the shard for a number or one of the names above.
func (inj *injection) shardNamed(name string) int {
	switch {
	case name == newestShard:
		return slices.Max(inj.Topology.ShardNumbers())
	case name == eventShard && inj.Events.EventShard != cluster.NoShard:
		return inj.Events.EventShard
	case name == eventShard || name == busyShard:
		return inj.Events.BusyShard
	}
	shard, _ := strconv.Atoi(name)
	return shard
}

// resolve returns the nodes for the names in a schedule, each once. Without names, or if nobody has
// their roles, it is the node of the event.
func (inj *injection) resolve(list []string, on *cluster.Node) (nodes []*cluster.Node) {
	for _, name := range list {
		for _, n := range inj.nodesNamed(name) {
			if n != nil && !slices.Contains(nodes, n) {
				nodes = append(nodes, n)
			}
		}
	}
	if on != nil && len(nodes) == 0 {
		return []*cluster.Node{on}
	}
	return nodes
}

// nodesNamed knows n1, all, leader:0, follower:0, shard:0, and the roles of package steps.
func (inj *injection) nodesNamed(name string) []*cluster.Node {
	role, shard, ofShard := strings.Cut(name, ":")
	switch {
	case name == "all":
		return inj.Topology.Present()
	case !ofShard:
		return []*cluster.Node{cmp.Or(inj.Topology.Node(name), inj.Events.Roles[name])}
	case slices.Contains(inj.Topology.ShardNumbers(), inj.shardNamed(shard)):
		return inj.ofRole(role, inj.shardNamed(shard))
	}
	return nil
}

// subject is the shard that a fault is about: the one that its nodes name, such as leader:1, or one
// that its first node leads, or one of which this node has a replica.
func (inj *injection) subject() int {
	for _, name := range inj.fault.Nodes {
		if _, rest, found := strings.Cut(name, ":"); found {
			return inj.shardNamed(rest)
		}
	}
	own := inj.Topology.ShardsOf(inj.nodes[0])
	for _, shard := range own {
		if inj.nodes[0].Leads[shard] {
			return shard
		}
	}
	return slices.Max(append(own[:min(1, len(own))], 0))
}

func (inj *injection) ofRole(role string, shard int) []*cluster.Node {
	all := inj.Topology.Voters(shard)
	if len(all) == 0 {
		return nil
	}
	leader := cmp.Or(inj.Topology.Leaders[shard], all[0])
	switch role {
	case "shard":
		return all
	case "leader":
		return []*cluster.Node{leader}
	}
	if followers := cluster.Without(all, leader); len(followers) > 0 {
		return []*cluster.Node{followers[inj.Random.IntN(len(followers))]}
	}
	return nil
}

// label names a fault and its nodes.
func label(f *schedule.Fault, nodes []*cluster.Node) string {
	words := []string{f.ID}
	for _, n := range nodes {
		words = append(words, n.Name)
	}
	return strings.Join(words, " ")
}

// renew begins a fault, and after each pause ends it and begins it again. begin may return nil.
func (inj *injection) renew(pause func() time.Duration, begin func() (end func())) (end func()) {
	current := begin()
	endCurrent := func() {
		if current != nil {
			current()
		}
	}
	stop := inj.Timeline.Repeat(pause, func() {
		endCurrent()
		current = begin()
	})
	return allOf([]func(){stop, endCurrent})
}

// keepDown calls do for each node, which cannot start again before end is called.
func (inj *injection) keepDown(nodes []*cluster.Node, do func(*cluster.Node)) (end func()) {
	var ends []func()
	for _, n := range nodes {
		inj.Supervisor.KeepDown(n)
		do(n)
		ends = append(ends, func() { inj.Supervisor.AllowStart(n) })
	}
	return allOf(ends)
}

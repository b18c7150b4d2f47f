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

// injection is one occurrence of a fault. Its methods are the building blocks of the fault classes.
type injection struct {
	*cluster.Cluster
	fault *schedule.Fault
	nodes []*cluster.Node // the affected nodes
	draw  *rand.Rand
	fired map[string]int // by class: how often it had an effect
}

// countEffect counts that a fault had an effect.
func (inj *injection) countEffect() { inj.fired[inj.fault.ID]++ }

// countIfGrown wraps end, the function that ends a fault. The wrapper also counts the fault as
// effective if sum has grown since countIfGrown was called.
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

// Symbolic names for shards. They are resolved when a fault begins.
const (
	eventShard  = "event"  // the shard of the fault's event, or the busy shard if the event has none
	busyShard   = "busy"   // the shard of the latest log entry, which usually holds keys of the workload
	newestShard = "newest" // the shard with the highest number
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

// resolve returns the nodes that the names in list refer to, without duplicates. If the names refer
// to no node, for example because no node has the named role, it returns on, the node of the
// fault's event.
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

// nodesNamed returns the nodes that name refers to. A name has one of the forms n1, all, leader:0,
// follower:0 and shard:0, or is a role from package steps.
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

// subject returns the shard that the fault is about. If the fault's node names contain a shard, as
// in leader:1, it is that shard. Otherwise it is a shard that the fault's first node leads or,
// failing that, has a replica of.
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

// label returns the fault's id followed by the names of its nodes.
func label(f *schedule.Fault, nodes []*cluster.Node) string {
	words := []string{f.ID}
	for _, n := range nodes {
		words = append(words, n.Name)
	}
	return strings.Join(words, " ")
}

// renew begins a fault by calling begin. After each pause it ends the fault and calls begin again.
// begin may return nil if there is nothing to end.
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

// keepDown calls do for each node, and prevents the nodes from starting until end is called.
func (inj *injection) keepDown(nodes []*cluster.Node, do func(*cluster.Node)) (end func()) {
	var ends []func()
	for _, n := range nodes {
		inj.Supervisor.KeepDown(n)
		do(n)
		ends = append(ends, func() { inj.Supervisor.AllowStart(n) })
	}
	return allOf(ends)
}

package faults

import (
	"testing"

	"github.com/kvorum/kvorum/sim/internal/cluster"
	"github.com/kvorum/kvorum/sim/schedule"
)

// fiveNodes is a cluster with two shards: n1, n2, n3 and n4, n5, n1. Both have a leader.
func fiveNodes(core bool) *Nemesis {
	w := NewNemesis(cluster.New(&schedule.Schedule{
		Version: schedule.Version,
		Seed:    1,
		Shards:  2,
		Nodes:   5,
		Core:    core,
	}, cluster.Options{}))
	w.Topology.Leaders[0], w.Topology.Leaders[1] = w.Topology.Nodes[0], w.Topology.Nodes[3]
	for _, n := range w.Topology.Nodes {
		n.IsOn = true
	}
	return w
}

// TestDisksAreLostOnlyWhileEachShardKeepsAMajority: the fault of one disk must not take the
// majority of any shard on its node.
func TestDisksAreLostOnlyWhileEachShardKeepsAMajority(t *testing.T) {
	w := fiveNodes(false)
	w.Topology.Node("n2").Damage = cluster.DamageWiped
	for name, may := range map[string]bool{"n1": false, "n2": false, "n3": false, "n4": true, "n5": true} {
		if got := w.Topology.MayLoseDisk(w.Topology.Node(name)); got != may {
			t.Errorf("%s may lose its disk: %t, want %t", name, got, may)
		}
	}
	w.Topology.Leaders[1] = nil
	if w.Topology.MayLoseDisk(w.Topology.Node("n4")) {
		t.Error("a disk may be lost before its shard has had a leader")
	}
}

// TestCoreHasAMajorityOfEachShard: as few nodes as possible recover, and none with a lost disk.
func TestCoreHasAMajorityOfEachShard(t *testing.T) {
	w := fiveNodes(true)
	w.Topology.Node("n2").Damage = cluster.DamageWiped
	core := w.CoreOf()
	if len(core) != 3 || !core[w.Topology.Node("n1")] || !core[w.Topology.Node("n3")] {
		t.Errorf("%d nodes recover", len(core))
	}
	if all := fiveNodes(false).CoreOf(); len(all) != 5 {
		t.Errorf("without core, %d nodes recover", len(all))
	}
}

// TestNodeOfALostCoreDiskIsReplaced: if a disk is lost when the faults end, other nodes replace it.
func TestNodeOfALostCoreDiskIsReplaced(t *testing.T) {
	w := fiveNodes(true)
	core := map[*cluster.Node]bool{w.Topology.Node("n2"): true, w.Topology.Node("n3"): true}
	w.Topology.Node("n2").Damage = cluster.DamageWiped
	w.replaceLost(core)
	if core[w.Topology.Node("n2")] || !w.Topology.HasMajority(core) {
		t.Errorf("%d nodes recover, without a majority", len(core))
	}
}

// votersOnSpares is a cluster whose only shard is on n1, n2 and n3. Clients know only the first
// nodes, as if the other replicas had moved to spare nodes.
func votersOnSpares(seed uint64, founders int) *Nemesis {
	w := NewNemesis(cluster.New(&schedule.Schedule{
		Version: schedule.Version,
		Seed:    seed,
		Shards:  1,
		Nodes:   3,
		Core:    true,
	}, cluster.Options{}))
	w.Schedule.Nodes, w.Schedule.Spares = founders, 3-founders
	w.Topology.Leaders[0] = w.Topology.Nodes[0]
	for _, n := range w.Topology.Nodes {
		n.IsOn = true
	}
	return w
}

// TestClientsCanReachTheCore: it has a node that they know, and is still a bare majority.
func TestClientsCanReachTheCore(t *testing.T) {
	for seed := range uint64(20) {
		leaving := votersOnSpares(seed, 2)
		leaving.Topology.Node("n2").MayBeRemoved = true
		for name, w := range map[string]*Nemesis{
			"n2 is a spare":       votersOnSpares(seed, 1),
			"n2 is being removed": leaving,
		} {
			if core, n1 := w.CoreOf(), w.Topology.Node("n1"); len(core) != 2 || !core[n1] {
				t.Errorf("seed %d, %s: %d nodes recover, with n1: %t", seed, name, len(core), core[n1])
			}
		}
	}
}

// TestCoreWithoutEndpointGetsOne: the end of a fault may damage the disk of its only endpoint.
func TestCoreWithoutEndpointGetsOne(t *testing.T) {
	w := votersOnSpares(1, 1)
	core := map[*cluster.Node]bool{w.Topology.Node("n2"): true, w.Topology.Node("n3"): true}
	if w.replaceLost(core); !core[w.Topology.Node("n1")] {
		t.Error("clients know no node of the core")
	}
}

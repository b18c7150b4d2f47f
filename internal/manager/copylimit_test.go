package manager

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/placement"
)

// TestLargeCopiesToOneNodeWait: shard 1 is being copied to n4, and shard 2 is to follow.
func TestLargeCopiesToOneNodeWait(t *testing.T) {
	const large = maxIncomingBytes + 1
	unchanged := func(*observation, *placement.Step) {}
	for name, test := range map[string]struct {
		bytes  int64 // of each shard
		change func(*observation, *placement.Step)
		goesOn bool
	}{
		"large shards":               {large, unchanged, false},
		"small shards":               {maxIncomingBytes / 2, unchanged, true},
		"no room yet":                {1, func(_ *observation, s *placement.Step) { s.Waits = true }, false},
		"another node":               {large, func(_ *observation, s *placement.Step) { s.Node = "n5" }, true},
		"the copy that is under way": {large, func(_ *observation, s *placement.Step) { s.Shard = 1 }, true},
		"no copy": {
			large, func(_ *observation, s *placement.Step) { s.Kind = placement.RemoveReplica }, true,
		},
		"the first has caught up": {
			large, func(o *observation, _ *placement.Step) { o.reports["n4"].Replicas[0].Ready = true }, true,
		},
		"the first is lost": {large, func(o *observation, _ *placement.Step) { o.reports["n4"].Has = nil }, true},
		"a voter is unreachable": {
			large, func(o *observation, _ *placement.Step) { o.cluster.Nodes[2].UnreachableFor = 1 }, true,
		},
		"the disk of a voter fails": {
			large, func(o *observation, _ *placement.Step) { o.cluster.Nodes[2].DiskFails = true }, true,
		},
		"a voter is lost": {large, func(o *observation, _ *placement.Step) { o.reports["n3"].Has = nil }, true},
		"the shard is being split": {
			large, func(o *observation, _ *placement.Step) { o.parents = map[wire.Shard]wire.Shard{3: 2} }, true,
		},
		"the shard is split off": {
			large, func(o *observation, _ *placement.Step) { o.parents = map[wire.Shard]wire.Shard{2: 0} }, true,
		},
	} {
		o := copyingToN4(test.bytes)
		step := placement.Step{Kind: placement.AddReplica, Shard: 2, Node: "n4", Bytes: test.bytes}
		test.change(&o, &step)
		var limit copyLimit
		limit.update(&o, time.Now())
		if got := !limit.mustWait(&o, step); got != test.goesOn {
			t.Errorf("%s: the step goes on: %t, want %t", name, got, test.goesOn)
		}
	}
}

func TestCopiesOfOnePassCountTogether(t *testing.T) {
	o, step := copyingToN4(0), placement.Step{Kind: placement.AddReplica, Shard: 2, Node: "n5", Bytes: maxIncomingBytes}
	var limit copyLimit
	limit.update(&o, time.Now())
	limit.count(step)
	if !limit.mustWait(&o, step) {
		t.Error("a second copy to the node begins in the same pass")
	}
}

func TestCopyThatDoesNotEndLetsOthersBegin(t *testing.T) {
	o, step := copyingToN4(maxIncomingBytes), placement.Step{Kind: placement.AddReplica, Shard: 2, Node: "n4", Bytes: 1}
	var limit copyLimit
	start := time.Now()
	for _, after := range []time.Duration{0, maxCopyWait - 1, maxCopyWait, 2 * maxCopyWait} {
		limit.update(&o, start.Add(after))
		if waits := limit.mustWait(&o, step); waits != (after < maxCopyWait) {
			t.Errorf("after %s the next copy waits: %t", after, waits)
		}
	}
}

// copyingToN4 has the shards 1 and 2 on n1, n2 and n3. Shard 1 has a learner on n4 that catches up.
func copyingToN4(bytes int64) observation {
	voters := []string{"n1", "n2", "n3"}
	o := observation{
		leaders: map[wire.Shard]wire.NodeStatus{
			1: {
				Shard:         1,
				Bytes:         uint64(bytes),
				Configuration: wire.ShardMembers{Voters: voters, Learners: []string{"n4~a"}},
			},
			2: {Shard: 2, Bytes: uint64(bytes), Configuration: wire.ShardMembers{Voters: voters}},
		},
		reports: map[string]*wire.NodeReport{
			"n4": {
				Joined:   true,
				Has:      map[wire.Shard]string{1: "n4~a"},
				Replicas: []wire.NodeStatus{{Shard: 1, ReplicaID: "n4~a"}},
			},
		},
	}
	for _, node := range voters {
		o.cluster.Nodes = append(o.cluster.Nodes, placement.Node{Name: node})
		o.reports[node] = &wire.NodeReport{Joined: true, Has: map[wire.Shard]string{1: node, 2: node}}
	}
	return o
}

package shardrouter

import (
	"encoding/json"
	"testing"

	"github.com/kvorum/kvorum/placement"
	"github.com/kvorum/kvorum/wire"
)

func TestProgressOfCopies(t *testing.T) {
	learner := func(id string, applied uint64) *wire.NodeReport {
		return &wire.NodeReport{Joined: true, Has: map[uint32]string{1: id}, Replicas: []wire.NodeStatus{{Shard: 1, ReplicaID: id, AppliedIndex: applied}}}
	}
	toLearner, toVoter := wire.SnapshotTransfer{To: "n4~a", SentBytes: 30, Bytes: 80}, wire.SnapshotTransfer{To: "n2", SentBytes: 1, Bytes: 80}
	for name, test := range map[string]struct {
		transfers []wire.SnapshotTransfer
		report    *wire.NodeReport
		want      string
	}{
		"snapshot":                {[]wire.SnapshotTransfer{toLearner, toVoter}, learner("n4~a", 0), `[{"shard":1,"node":"n4","snapshot_sent_bytes":30,"snapshot_bytes":80,"entries_behind":900}]`},
		"log, or an older leader": {nil, learner("n4~a", 700), `[{"shard":1,"node":"n4","entries_behind":200}]`},
		"answered later":          {nil, learner("n4~a", 905), `[{"shard":1,"node":"n4","entries_behind":0}]`},
		"silent":                  {[]wire.SnapshotTransfer{toLearner}, nil, `[{"shard":1,"node":"n4","snapshot_sent_bytes":30,"snapshot_bytes":80}]`},
		"lost":                    {nil, learner("n4~b", 0), `null`},
	} {
		leader := wire.NodeStatus{Shard: 1, CommitIndex: 900, SnapshotTransfers: test.transfers, Configuration: wire.ShardMembers{Learners: []string{"n4~a"}}}
		o := observed{
			leaders: map[uint32]wire.NodeStatus{1: leader}, reports: map[string]*wire.NodeReport{"n4": test.report},
			cluster: placement.Cluster{Shards: []placement.Shard{{Number: 1}}},
		}
		if got, err := json.Marshal(o.copies()); err != nil || string(got) != test.want {
			t.Errorf("%s: %s (%v), want %s", name, got, err, test.want)
		}
	}
}

// TestLargeCopiesToOneNodeWait: shard 1 is being copied to n4, and shard 2 is to follow.
func TestLargeCopiesToOneNodeWait(t *testing.T) {
	const large = maxIncomingBytes + 1
	unchanged := func(*observed, *placement.Step) {}
	for name, test := range map[string]struct {
		bytes    int64 // of each shard
		change   func(*observed, *placement.Step)
		admitted bool
	}{
		"large shards":              {large, unchanged, false},
		"small shards":              {maxIncomingBytes / 2, unchanged, true},
		"another node":              {large, func(_ *observed, s *placement.Step) { s.Node = "n5" }, true},
		"the copy that is underway": {large, func(_ *observed, s *placement.Step) { s.Shard = 1 }, true},
		"no copy":                   {large, func(_ *observed, s *placement.Step) { s.Kind = placement.RemoveReplica }, true},
		"the first has caught up":   {large, func(o *observed, _ *placement.Step) { o.reports["n4"].Replicas[0].Ready = true }, true},
		"the first is lost":         {large, func(o *observed, _ *placement.Step) { o.reports["n4"].Has = nil }, true},
		"a voter is silent":         {large, func(o *observed, _ *placement.Step) { o.reports["n3"] = nil }, true},
		"a voter is lost":           {large, func(o *observed, _ *placement.Step) { o.reports["n3"].Has = nil }, true},
		"the shard is being split":  {large, func(o *observed, _ *placement.Step) { o.parents = map[uint32]uint32{3: 2} }, true},
		"the shard is split off":    {large, func(o *observed, _ *placement.Step) { o.parents = map[uint32]uint32{2: 0} }, true},
	} {
		o, step := copyingToN4(test.bytes), placement.Step{Kind: placement.AddReplica, Shard: 2, Node: "n4", Bytes: test.bytes}
		test.change(&o, &step)
		if got := o.incoming().admit(&o, step); got != test.admitted {
			t.Errorf("%s: admitted: %t, want %t", name, got, test.admitted)
		}
	}
}

func TestCopiesOfOneRoundCountTogether(t *testing.T) {
	o := copyingToN4(0)
	incoming, step := o.incoming(), placement.Step{Kind: placement.AddReplica, Shard: 2, Node: "n5", Bytes: maxIncomingBytes}
	if first, second := incoming.admit(&o, step), incoming.admit(&o, step); !first || second {
		t.Errorf("admitted: %t and %t, want only the first", first, second)
	}
}

// copyingToN4 has the shards 1 and 2 on n1, n2 and n3. Shard 1 has a learner on n4 that catches up.
func copyingToN4(bytes int64) observed {
	voters := []string{"n1", "n2", "n3"}
	o := observed{
		leaders: map[uint32]wire.NodeStatus{
			1: {Shard: 1, Bytes: uint64(bytes), Configuration: wire.ShardMembers{Voters: voters, Learners: []string{"n4~a"}}},
			2: {Shard: 2, Bytes: uint64(bytes), Configuration: wire.ShardMembers{Voters: voters}},
		},
		reports: map[string]*wire.NodeReport{"n4": {Joined: true, Has: map[uint32]string{1: "n4~a"}, Replicas: []wire.NodeStatus{{Shard: 1, ReplicaID: "n4~a"}}}},
	}
	for _, node := range voters {
		o.reports[node] = &wire.NodeReport{Joined: true, Has: map[uint32]string{1: node, 2: node}}
	}
	return o
}

package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// statusOfNodes is a cluster with a replica of each shard on three of the nodes n1, n2 and so on.
// The first of them leads.
func statusOfNodes(nodes, shards int) wire.ClusterStatus {
	status := wire.ClusterStatus{
		Table: wire.Table{Cluster: "c", SlotFunction: "last-byte", Slots: make([]wire.Shard, 256)},
	}
	for i := range nodes {
		name := fmt.Sprintf("n%d", i+1)
		status.Table.Nodes = append(status.Table.Nodes, wire.Node{Name: name, APIAddress: name + ":8080"})
		status.Nodes = append(status.Nodes, wire.NodeState{Name: name, Joined: true})
	}
	for shard := range shards {
		s := wire.ShardStatus{Shard: wire.Shard(shard), Slots: wire.Slots(256 / shards)}
		for i := range min(3, nodes) {
			name, role := fmt.Sprintf("n%d", (shard+i)%nodes+1), "follower"
			if i == 0 {
				s.Leader, role = name, "leader"
			}
			s.Replicas = append(s.Replicas, wire.ReplicaStatus{
				Member: wire.Member{ID: name, APIAddress: name + ":8080"},
				Status: &wire.NodeStatus{
					Node:         name,
					ReplicaID:    name,
					Shard:        s.Shard,
					Role:         role,
					CommitIndex:  100,
					AppliedIndex: 100,
					Keys:         400,
					Bytes:        1 << 20,
					Quota:        1 << 30,
					Ready:        true,
					Disk:         "ok",
					Version:      "v1",
				},
			})
		}
		status.Shards = append(status.Shards, s)
	}
	return status
}

func silence(status *wire.ClusterStatus, node int) {
	name := status.Nodes[node].Name
	status.Nodes[node] = wire.NodeState{Name: name, Error: "connection refused"}
	for i := range status.Shards {
		s := &status.Shards[i]
		for j := range s.Replicas {
			if s.Replicas[j].ID == name {
				s.Replicas[j].Status, s.Replicas[j].Error = nil, "connection refused"
			}
		}
	}
}

func TestClusterStatusShowsNodesShardsAndProblems(t *testing.T) {
	status := statusOfNodes(4, 3)
	silence(&status, 3)
	status.Shards[0].Replicas[0].Status.Followers = []wire.Follower{{ID: "n2", LagBytes: 4 << 20, LagSeconds: 7}}
	var out strings.Builder
	err := printStatus(&out, commandLine{}, status, wire.PlacementPlan{})
	want := `cluster c: 4 nodes, 3 shards, slot function last-byte
the loss of one more node can stop a shard

NODE  READY      REPLICAS  LEADS  KEYS  MEMORY            DISK  VERSION  API
n1    yes        2         1      800   2.0MiB of 1.0GiB  ok    v1       n1:8080
n2    yes        2         1      800   2.0MiB of 1.0GiB  ok    v1       n2:8080
n3    yes        3         1      1200  3.0MiB of 1.0GiB  ok    v1       n3:8080
n4    no answer  2         -      -     -                 -     -        n4:8080

SHARD  LEADER  REPLICAS  UP      LAG  KEYS  SLOTS
0      n1      n1 n2 n3  3 of 3  7s   400   33 %
1      n2      n2 n3 n4  2 of 3  0s   400   33 %
2      n3      n1 n3 n4  2 of 3  0s   400   33 %

node n4 does not answer: start it, or repair the network (connection refused)
`
	if out.String() != want || err == nil {
		t.Errorf("%v\n%s\nwant\n%s", err, &out, want)
	}
}

func TestClusterStatusSaysWhatToDo(t *testing.T) {
	notReady := func(status *wire.ClusterStatus, shard int, reason string) {
		s := status.Shards[shard].Replicas[0].Status
		s.Ready, s.NotReady = false, []string{reason}
	}
	for name, test := range map[string]struct {
		change func(*wire.ClusterStatus)
		want   string
		whole  bool
	}{
		"all well": {func(*wire.ClusterStatus) {}, "", true},
		"one shard": {
			func(s *wire.ClusterStatus) { notReady(s, 1, "disk full") },
			"node n2 is not ready with shard 1: disk full; free space on its disk",
			false,
		},
		"starting": {
			func(s *wire.ClusterStatus) { s.Nodes[1].Joined = false },
			"node n2 is starting: its log says what it waits for",
			false,
		},
		"no leaders": {
			func(s *wire.ClusterStatus) { s.Shards[0].Leader, s.Shards[2].Leader = "", "" },
			"no leader of shards 0, 2: an election takes some seconds",
			false,
		},
		"no majority": {func(s *wire.ClusterStatus) {
			silence(s, 0)
			silence(s, 1)
			s.Shards[0].Leader = ""
		}, "no leader of shard 0: a majority of the replicas must be up, and those on n1, n2 are not", false},
		"lost disk": {
			func(s *wire.ClusterStatus) { s.Nodes[1].LostData = true },
			"node n2 runs without its data: it gets new replicas",
			false,
		},
		"lost disks": {func(s *wire.ClusterStatus) {
			s.Nodes[1].LostData = true
			s.Shards[0].Leader = ""
		}, "bring its old data directory back, or restore a backup", false},
		"new shard": {
			func(s *wire.ClusterStatus) { s.Shards[2] = wire.ShardStatus{Shard: 2} },
			"no leader of shard 2: start the nodes with its replicas",
			false,
		},
		"keys alike": {
			func(s *wire.ClusterStatus) { s.Shards[1].Replicas[0].Status.Keys = 9200 },
			"shard 1 has 92 % of all keys",
			true,
		},
		"a split waits": {func(s *wire.ClusterStatus) {
			s.Table.Splits = []wire.Split{{Shard: 0, NewShard: 1, Slots: 42}}
			s.Shards[1].Replicas[0].Status.NeedsSplitSnapshot = true
		}, "gets 42 slots, and waits for its first snapshot on ", true},
		"shard splits": {
			func(s *wire.ClusterStatus) { s.Table.Splits = []wire.Split{{Shard: 1, NewShard: 3, Slots: 42}} },
			"shard 1 is splitting: shard 3 gets 42 slots",
			true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			status := statusOfNodes(3, 3)
			test.change(&status)
			var out strings.Builder
			err := printStatus(&out, commandLine{}, status, wire.PlacementPlan{})
			_, notes, _ := strings.Cut(out.String(), "SLOTS\n")
			_, notes, _ = strings.Cut(notes, "\n\n")
			if (err == nil) != test.whole || !strings.Contains(notes, test.want) || (test.want == "" && notes != "") {
				t.Errorf("%v, %q, want %q", err, notes, test.want)
			}
		})
	}
}

func TestClusterStatusShowsProgressOfCopies(t *testing.T) {
	behind := uint64(1200)
	plan := wire.PlacementPlan{Copies: []wire.ReplicaCopy{
		{Shard: 0, Node: "n4", SnapshotSentBytes: 30 << 20, SnapshotBytes: 80 << 20, EntriesBehind: &behind},
		{Shard: 1, Node: "n4", EntriesBehind: &behind},
		{Shard: 2, Node: "n5"},
	}}
	var out strings.Builder
	err := printStatus(&out, commandLine{}, statusOfNodes(5, 3), plan)
	want := `
shard 0 is being copied to node n4: 30.0MiB of 80.0MiB of the snapshot sent (37 %)
shard 1 is being copied to node n4: 1200 log entries behind
shard 2 is being copied to node n5: the new replica does not answer
`
	if err != nil || !strings.HasSuffix(out.String(), want) {
		t.Errorf("%v\n%s\nwant at the end%s", err, &out, want)
	}
}

// TestClusterStatusOfManyShardsFitsTheTerminal: one line for each node and shard.
func TestClusterStatusOfManyShardsFitsTheTerminal(t *testing.T) {
	var out strings.Builder
	if err := printStatus(&out, commandLine{}, statusOfNodes(12, 12), wire.PlacementPlan{}); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 3+13+1+13 {
		t.Errorf("%d lines", len(lines))
	}
	for _, line := range lines {
		if len(line) > 80 {
			t.Errorf("wider than many terminals: %s", line)
		}
	}
}

func TestClusterStatusShowsZones(t *testing.T) {
	status := statusOfNodes(4, 1)
	for i, zone := range []string{"a", "a", "b", "c"} {
		status.Table.Nodes[i].Zone = zone
	}
	status.Table.Nodes[3].NonVoting, status.Table.Settings.LeaderZone = true, "a"
	status.Shards[0].ReadReplicas = []wire.ReplicaStatus{
		{Member: wire.Member{ID: "n4"}, Status: status.Shards[0].Replicas[1].Status},
	}
	var out strings.Builder
	err := printStatus(&out, commandLine{}, status, wire.PlacementPlan{})
	for _, want := range []string{
		"leaders shall be in zone a\nsurvives the loss of any 1 node, but not that of zone a\n",
		"NODE  ZONE  READY",
		"n4    c     yes    1 non-voting  0",
		"n1 n2 n3  3 of 3",
		"the loss of zone a would stop shard 0: add a voting node in a third zone\n",
	} {
		if !strings.Contains(out.String(), want) || err != nil {
			t.Errorf("%v; no %q in\n%s", err, want, &out)
		}
	}
}

package placement

import (
	"strings"
	"testing"
)

func TestNewShardsAreSpreadOverNodesAndZones(t *testing.T) {
	tests := []struct {
		name   string
		nodes  []string
		shards int
		factor int
		want   []string
	}{
		{"three nodes", []string{"n1", "n2", "n3"}, 3, 3, []string{"n1* n2 n3", "n1 n2* n3", "n1 n2 n3*"}},
		{"one node", []string{"n1"}, 3, 3, []string{"n1*", "n1*", "n1*"}},
		{
			"six nodes",
			[]string{"n1", "n2", "n3", "n4", "n5", "n6"},
			3,
			3,
			[]string{"n1* n2 n3", "n4* n5 n6", "n1 n2* n3"},
		},
		{
			"one zone has most nodes",
			[]string{"n1 zone=a", "n2 zone=a", "n3 zone=a", "n4 zone=b", "n5 zone=c"},
			3,
			3,
			[]string{"n1* n4 n5", "n2* n4 n5", "n3* n4 n5"},
		},
		{
			"a node that does not answer",
			[]string{"n1", "n2 unreachable=1s", "n3", "n4"},
			2,
			3,
			[]string{"n1* n3 n4", "n1 n3* n4"},
		},
		{"one replica of each shard", []string{"n1", "n2", "n3"}, 3, 1, []string{"n1*", "n2*", "n3*"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var got []string
			for _, s := range Create(parse(t, test.nodes, nil).Nodes, test.shards, test.factor) {
				got = append(got, write(s))
			}
			compare(t, got, test.want)
		})
	}
}

func TestRebalance(t *testing.T) {
	three := []string{"n1* n2 n3", "n1 n2* n3", "n1 n2 n3*"}
	tests := []struct {
		name    string
		nodes   []string
		shards  []string
		factor  int
		want    []string
		blocked []string
	}{
		{
			name:   "nothing to do",
			nodes:  []string{"n1", "n2", "n3"},
			shards: three,
		},
		{
			name:   "a node whose disk fails gets nothing",
			nodes:  []string{"n1", "n2", "n3 unreachable=7m", "n4 disk-fails", "n5"},
			shards: []string{"n1* n2 n3 +n4"},
			want: []string{
				"remove the replica of shard 0 from node n4: it was added for an earlier plan and is no longer needed",
				"add a replica of shard 0 on node n5: node n3 has been unreachable for 7m0s",
				"remove the replica of shard 0 from node n3: the one on node n5 replaces it",
			},
		},
		{
			name:   "a node whose disk fails leads nothing",
			nodes:  []string{"n1", "n2", "n3 disk-fails"},
			shards: []string{"n1* n2 n3", "n1* n2 n3", "n1 n2* n3"},
		},
		{
			name:    "a copy goes on although its node has missed a question",
			nodes:   []string{"n1", "n2", "n3 drained", "n4 unreachable=1s", "n5"},
			shards:  []string{"n1* n2 n3 +n4"},
			blocked: []string{"no replica is moved in shard 0 until node n4 answers or has been unreachable for 10s"},
		},
		{
			name:   "a second node joins",
			nodes:  []string{"n1", "n2"},
			shards: []string{"n1*", "n1*"},
			want: []string{
				"add a replica of shard 0 on node n2: the shard has 1 replica, and shall have 3",
				"add a replica of shard 1 on node n2: the shard has 1 replica, and shall have 3",
				"hand over leadership of shard 1 to node n2: node n1 leads 2 shards, node n2 leads 0",
			},
		},
		{
			name:   "a third node joins",
			nodes:  []string{"n1", "n2", "n3"},
			shards: []string{"n1* n2", "n1 n2*"},
			want: []string{
				"add a replica of shard 0 on node n3: the shard has 2 replicas, and shall have 3",
				"add a replica of shard 1 on node n3: the shard has 2 replicas, and shall have 3",
			},
		},
		{
			name:   "a fourth node joins",
			nodes:  []string{"n1", "n2", "n3", "n4"},
			shards: three,
			want: []string{
				"add a replica of shard 1 on node n4: node n4 has no replicas yet",
				"remove the replica of shard 1 from node n3: the one on node n4 replaces it",
				"add a replica of shard 2 on node n4: node n2 has 3 replicas, node n4 has 1",
				"remove the replica of shard 2 from node n2: the one on node n4 replaces it",
			},
		},
		{
			name:   "three nodes become six",
			nodes:  []string{"n1", "n2", "n3", "n4", "n5", "n6"},
			shards: three,
			want: []string{
				"add a replica of shard 1 on node n4: node n4 has no replicas yet",
				"remove the replica of shard 1 from node n1: the one on node n4 replaces it",
				"add a replica of shard 1 on node n5: node n5 has no replicas yet",
				"remove the replica of shard 1 from node n3: the one on node n5 replaces it",
				"add a replica of shard 1 on node n6: node n6 has no replicas yet",
				"hand over leadership of shard 1 to node n4: the replica on node n2 will be removed",
				"remove the replica of shard 1 from node n2: the one on node n6 replaces it",
			},
		},
		{
			name:   "three shards were split into six",
			nodes:  []string{"n1", "n2", "n3"},
			shards: append([]string{"n1* n2 n3", "n1* n2 n3", "n1 n2* n3"}, three...),
			want: []string{
				"hand over leadership of shard 1 to node n3: node n1 leads 3 shards, node n3 leads 1",
			},
		},
		{
			name:   "a node is drained",
			nodes:  []string{"n1", "n2 drained", "n3", "n4"},
			shards: []string{"n1* n2 n3", "n2* n3 n4"},
			want: []string{
				"add a replica of shard 0 on node n4: node n2 is drained",
				"remove the replica of shard 0 from node n2: the one on node n4 replaces it",
				"add a replica of shard 1 on node n1: node n2 is drained",
				"hand over leadership of shard 1 to node n3: the replica on node n2 will be removed",
				"remove the replica of shard 1 from node n2: the one on node n1 replaces it",
			},
		},
		{
			name:   "a node is drained, but needed",
			nodes:  []string{"n1", "n2 drained", "n3"},
			shards: three,
			want: []string{
				"hand over leadership of shard 1 to node n3: node n2 is drained",
			},
			blocked: []string{
				"node n2 is drained, but there is no other node for shards 0, 1 and 2: add a node",
			},
		},
		{
			name:   "a node is unreachable for a moment",
			nodes:  []string{"n1", "n2", "n3 unreachable=20s", "n4"},
			shards: []string{"n1* n2 n3", "n1 n2* n3", "n1 n2 n4*"},
			blocked: []string{
				"no replica is moved in shards 0 and 1 until node n3 answers or has been unreachable for 5m0s",
			},
		},
		{
			name:   "a node is dead",
			nodes:  []string{"n1", "n2", "n3 unreachable=7m", "n4"},
			shards: []string{"n1* n2 n3", "n1 n2* n3", "n1 n2 n4*"},
			want: []string{
				"add a replica of shard 0 on node n4: node n3 has been unreachable for 7m0s",
				"remove the replica of shard 0 from node n3: the one on node n4 replaces it",
				"add a replica of shard 1 on node n4: node n3 has been unreachable for 7m0s",
				"remove the replica of shard 1 from node n3: the one on node n4 replaces it",
			},
		},
		{
			name:   "a node is dead, and there is no other",
			nodes:  []string{"n1", "n2", "n3 unreachable=7m"},
			shards: []string{"n1* n2 n3", "n1 n2* n3"},
			blocked: []string{
				"node n3 has been unreachable for 7m0s, but there is no other node for shards 0 and 1: add a node",
			},
		},
		{
			name:   "a node is dead, and the others are full",
			nodes:  []string{"n1", "n2", "n3 unreachable=7m", "n4 free=3"},
			shards: []string{"n1* n2 n3 bytes=2", "n1 n2* n3 bytes=5"},
			want: []string{
				"add a replica of shard 0 on node n4: node n3 has been unreachable for 7m0s",
				"remove the replica of shard 0 from node n3: the one on node n4 replaces it",
			},
			blocked: []string{
				"no node has space for shard 1: add a node",
			},
		},
		{
			name:   "a node was removed from the list",
			nodes:  []string{"n1", "n2", "n4"},
			shards: []string{"n1* n2 n3"},
			want: []string{
				"add a replica of shard 0 on node n4: node n3 is not a member",
				"remove the replica of shard 0 from node n3: the one on node n4 replaces it",
			},
		},
		{
			name:   "two nodes are dead",
			nodes:  []string{"n1", "n2 unreachable=7m", "n3 unreachable=7m", "n4"},
			shards: []string{"n1 n2 n3", "n1* n2 n4"},
			blocked: []string{
				"there is no majority of shard 0: start nodes n2 and n3",
				"node n2 has been unreachable for 7m0s, but there is no other node for shard 1: add a node",
			},
		},
		{
			name:   "an election goes on",
			nodes:  []string{"n1", "n2", "n3", "n4"},
			shards: []string{"n1 n2 n3"},
			blocked: []string{
				"there is no leader of shard 0 at the moment: try again",
			},
		},
		{
			name:   "a new zone",
			nodes:  []string{"n1 zone=a", "n2 zone=a", "n3 zone=b", "n4 zone=c"},
			shards: []string{"n1* n2 n3"},
			want: []string{
				"add a replica of shard 0 on node n4: zone a has 2 replicas of the shard",
				"remove the replica of shard 0 from node n2: the one on node n4 replaces it",
			},
		},
		{
			name:   "a plan ended before a replica was removed",
			nodes:  []string{"n1", "n2", "n3", "n4"},
			shards: []string{"n1* n2 n3 n4", "n1 n2* n3"},
			want: []string{
				"remove the replica of shard 0 from node n3: the shard has 4 replicas, and shall have 3",
			},
		},
		{
			name:   "a drained node does not count for its zone",
			nodes:  []string{"n1 zone=a", "n2 zone=b", "n3 zone=b", "n4 zone=a", "n5 zone=a drained"},
			shards: []string{"n1 n3* n5", "n1* bytes=200", "n1* bytes=200"},
			want: []string{
				"add a replica of shard 0 on node n2: node n5 is drained",
				"remove the replica of shard 0 from node n5: the one on node n2 replaces it",
				"add a replica of shard 0 on node n4: node n4 has no replicas yet",
				"remove the replica of shard 0 from node n1: the one on node n4 replaces it",
			},
			blocked: []string{"no node has space for shards 1 and 2: add a node"},
		},
		{
			name:   "a spare replica goes before the next one comes, and not the only one of a zone",
			nodes:  []string{"n1 zone=b drained", "n2 zone=a drained", "n3 zone=c", "n4 zone=a", "n5 zone=b"},
			shards: []string{"n1 n2* n3 n4"},
			want: []string{
				"hand over leadership of shard 0 to node n3: the replica on node n2 will be removed",
				"remove the replica of shard 0 from node n2: the shard has 4 replicas, and shall have 3",
				"add a replica of shard 0 on node n5: node n1 is drained",
				"remove the replica of shard 0 from node n1: the one on node n5 replaces it",
			},
		},
		{
			name:   "the spare replica is the one on a failing disk",
			nodes:  []string{"n1", "n2 disk-fails", "n3", "n4"},
			shards: []string{"n1* n2 n3 n4", "n1 n3* n4"},
			want:   []string{"remove the replica of shard 0 from node n2: the shard has 4 replicas, and shall have 3"},
		},
		{
			name:   "a failing disk keeps its replica if it is the only one of a zone",
			nodes:  []string{"n1 zone=a", "n2 zone=a", "n3 zone=b", "n4 zone=c disk-fails"},
			shards: []string{"n1* n2 n3 n4"},
			want:   []string{"remove the replica of shard 0 from node n2: the shard has 4 replicas, and shall have 3"},
		},
		{
			name:   "a failing disk keeps its replica if another node is drained",
			nodes:  []string{"n1", "n2 disk-fails", "n3 drained", "n4"},
			shards: []string{"n1* n2 n3 n4"},
			want:   []string{"remove the replica of shard 0 from node n3: the shard has 4 replicas, and shall have 3"},
		},
		{
			name:   "a plan ended while a replica was copied",
			nodes:  []string{"n1", "n2", "n3 drained", "n4", "n5"},
			shards: []string{"n1* n2 n3 +n4", "n1 n2* n5 +n4"},
			want: []string{
				"add a replica of shard 0 on node n4: node n3 is drained",
				"remove the replica of shard 0 from node n3: the one on node n4 replaces it",
				"add a replica of shard 1 on node n4: node n2 has 2 replicas, node n4 has 1",
				"hand over leadership of shard 1 to node n5: the replica on node n2 will be removed",
				"remove the replica of shard 1 from node n2: the one on node n4 replaces it",
			},
		},
		{
			name:   "the replication factor was lowered",
			nodes:  []string{"n1", "n2 drained", "n3 drained"},
			shards: []string{"n1 n2* n3"},
			factor: 1,
			want: []string{
				"remove the replica of shard 0 from node n3: the shard has 3 replicas, and shall have 1",
				"hand over leadership of shard 0 to node n1: the replica on node n2 will be removed",
				"remove the replica of shard 0 from node n2: the shard has 2 replicas, and shall have 1",
			},
		},
		{
			name:  "two busy shards have one leader",
			nodes: []string{"n1", "n2", "n3"},
			shards: []string{
				"n1* n2 n3 load=900", "n1* n2 n3 load=800", "n1 n2* n3 load=50", "n1 n2* n3 load=90",
				"n1 n2 n3* load=400", "n1 n2 n3* load=300",
			},
			want: []string{
				"hand over leadership of shard 0 to node n2: node n1 leads busier shards than node n2",
				"hand over leadership of shard 3 to node n1: node n2 leads 3 shards, node n1 leads 1",
			},
		},
		{
			name:   "two large shards are on one node",
			nodes:  []string{"n1", "n2"},
			shards: []string{"n1* bytes=9", "n1* bytes=8", "n2* bytes=1", "n2* bytes=2"},
			factor: 1,
			want: []string{
				"add a replica of shard 1 on node n2: node n1 has more data than node n2",
				"hand over leadership of shard 1 to node n2: the replica on node n1 will be removed",
				"remove the replica of shard 1 from node n1: the one on node n2 replaces it",
				"add a replica of shard 2 on node n1: node n2 has 3 replicas, node n1 has 1",
				"hand over leadership of shard 2 to node n1: the replica on node n2 will be removed",
				"remove the replica of shard 2 from node n2: the one on node n1 replaces it",
			},
		},
		{
			name:   "the data of two shards are exchanged only if it brings much",
			nodes:  []string{"n1", "n2"},
			shards: []string{"n1* bytes=9", "n1* bytes=8", "n2* bytes=7", "n2* bytes=8"},
			factor: 1,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := parse(t, test.nodes, test.shards)
			c.Factor = test.factor
			plan := Rebalance(c)
			var got []string
			for _, s := range plan.Steps {
				got = append(got, s.String())
			}
			compare(t, got, test.want)
			compare(t, plan.Blocked, test.blocked)
		})
	}
}

func compare(t *testing.T, got, want []string) {
	t.Helper()
	if g, w := strings.Join(got, "\n"), strings.Join(want, "\n"); g != w {
		t.Errorf("got\n%s\nwant\n%s", g, w)
	}
}

// TestFewerReplicasKeepAWorkingMajority: a voter whose disk fails answers, but stores no entry.
// If a majority needs it, the shard stops, and its members cannot be changed any more.
func TestFewerReplicasKeepAWorkingMajority(t *testing.T) {
	for _, test := range []struct {
		factor       int
		nodes        []string
		voters, want string
	}{
		{1, []string{"n1", "n2", "n3 disk-fails"}, "n1* n2 n3", "n1*"},
		{3, []string{"n1", "n2", "n3", "n4 disk-fails", "n5 disk-fails"}, "n1* n2 n3 n4 n5", "n1* n2 n3"},
		{
			3,
			[]string{"n1", "n2", "n3", "n4 zone=b disk-fails", "n5 zone=c disk-fails"},
			"n1* n2 n3 n4 n5",
			"n1* n2 n3 n4 n5",
		},
		{1, []string{"n1 drained", "n2 drained", "n3 disk-fails"}, "n1* n2 n3", "n1* n2 n3"},
	} {
		c := parse(t, test.nodes, []string{test.voters})
		c.Factor = test.factor
		plan, s := Rebalance(c), &c.Shards[0]
		for _, step := range plan.Steps {
			c.apply(step)
			working := 0
			for _, name := range s.Voters {
				if !c.node(name).DiskFails {
					working++
				}
			}
			if 2*working <= len(s.Voters) {
				t.Errorf("%q: the voters %v have no working majority", test.nodes, s.Voters)
			}
		}
		if got := write(*s); got != test.want || (len(plan.Blocked) > 0) != (got == test.voters) {
			t.Errorf("%q: voters %s, blocked %q; want %s", test.nodes, got, plan.Blocked, test.want)
		}
	}
}

func TestShardThatKeepsSpareVotersKeepsNoLearner(t *testing.T) {
	c := parse(t, []string{"n1", "n2", "n3", "n4 disk-fails", "n5 disk-fails", "n6"}, []string{"n1* n2 n3 n4 n5"})
	p := planner{cluster: c}
	s := &p.cluster.Shards[0]
	s.Learners = []string{"n6"}
	if p.removeSpare(s, []string{"n4", "n5", "n6"}, "n6") || len(s.Learners) > 0 {
		t.Errorf("the steps are %v", p.steps)
	}
}

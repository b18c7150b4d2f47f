package placement

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func stepsOf(plan Plan) (texts []string) {
	for _, s := range plan.Steps {
		texts = append(texts, s.String())
	}
	return texts
}

func TestLeadersGoToTheirZone(t *testing.T) {
	for name, test := range map[string]struct{ nodes, shards, want []string }{
		"a voter is there": {
			[]string{"n1 zone=a", "n2 zone=b", "n3 zone=c"}, []string{"n1* n2 n3", "n1 n2 n3*"},
			[]string{"hand over leadership of shard 0 to node n3: leaders shall be in zone c"},
		},
		"none is there": {
			[]string{"n1 zone=a", "n2 zone=b", "n3 zone=d", "n4 zone=c"}, []string{"n1* n2 n3"},
			[]string{
				"add a replica of shard 0 on node n4: leaders shall be in zone c",
				"remove the replica of shard 0 from node n3: the one on node n4 replaces it",
				"hand over leadership of shard 0 to node n4: leaders shall be in zone c",
			},
		},
		"its node is down": {
			[]string{"n1 zone=a", "n2 zone=b", "n3 zone=c unreachable=1s"}, []string{"n1* n2 n3"}, nil,
		},
		"its disk fails": {[]string{"n1 zone=a", "n2 zone=b", "n3 zone=c disk-fails"}, []string{"n1* n2 n3"}, nil},
		"its node does not vote": {
			[]string{"n1 zone=a", "n2 zone=b", "n3 zone=b", "r1 zone=c non-voting"}, []string{"n1* n2 n3 ~r1"}, nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := parse(t, test.nodes, test.shards)
			c.LeaderZone = "c"
			compare(t, stepsOf(Rebalance(c)), test.want)
		})
	}
}

// TestZoneOfLeadersCostsNoOtherZone: in a healthy cluster all leaders get there, and each shard is
// in as many zones as without a zone of leaders.
func TestZoneOfLeadersCostsNoOtherZone(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := Cluster{Factor: rapid.SampledFrom([]int{1, 3, 5}).Draw(t, "factor"), ReplaceAfter: time.Minute}
		for i, zone := range rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "d", "e"}), 1, 8).Draw(t,
			"zones") {
			c.Nodes = append(c.Nodes, Node{Name: fmt.Sprint("n", i+1), Zone: zone, FreeBytes: 1000 * gigabyte})
		}
		c.Shards, c.LeaderZone = Create(c.Nodes, rapid.IntRange(1, 8).Draw(t, "shards"), c.Factor), c.Nodes[0].Zone
		for i := range c.Shards {
			c.Shards[i].Bytes = rapid.Int64Range(0, 12).Draw(t, "size") * gigabyte
			c.Shards[i].Load = rapid.Int64Range(0, 5000).Draw(t, "load")
		}
		after, _ := c.rebalance()
		for i, s := range after.Shards {
			if after.node(s.Leader).Zone != c.LeaderZone ||
				after.countZones(s.Voters) != c.countZones(c.Shards[i].Voters) {
				t.Errorf("shard %d was %s, and is %s", i, write(c.Shards[i]), write(s))
			}
		}
	})
}

func TestEachZoneGetsOneReadReplicaOfEachShard(t *testing.T) {
	const r1, r2 = "r1 zone=d non-voting", "r2 zone=d non-voting"
	for name, test := range map[string]struct{ nodes, shards, want, blocked []string }{
		"two zones": {
			nodes: []string{r1, r2, "r3 zone=e non-voting"}, shards: []string{"n1* ~r3", "n1*"},
			want: []string{
				"add a read replica of shard 0 on node r1: its zone needs one",
				"add a read replica of shard 1 on node r2: its zone needs one",
				"add a read replica of shard 1 on node r3: its zone needs one",
			},
		},
		"a node is added": {
			nodes: []string{r1, r2}, shards: []string{"n1* ~r1", "n1* ~r1"},
			want: []string{
				"add a read replica of shard 0 on node r2: node r1 has 2 read replicas, node r2 has 0",
				"remove the replica of shard 0 from node r1: the one on node r2 replaces it",
			},
		},
		"the old one stays until the new one serves": {
			nodes: []string{r1 + " drained", r2}, shards: []string{"n1* ~r1 +~r2"},
			want: []string{
				"add a read replica of shard 0 on node r2: its zone needs one",
				"remove the replica of shard 0 from node r1: node r1 is drained",
			},
		},
		"a node is small": {
			nodes:  []string{r1 + " capacity=100", r2 + " capacity=20"},
			shards: []string{"n1* ~r1", "n1* ~r1"},
		},
		"a node is down": {nodes: []string{r1 + " unreachable=1m", r2}, shards: []string{"n1* ~r1"}},
		"a node is lost": {
			nodes: []string{r1 + " unreachable=5m", r2}, shards: []string{"n1* ~r1"},
			want: []string{
				"add a read replica of shard 0 on node r2: its zone needs one",
				"remove the replica of shard 0 from node r1: node r1 has been unreachable for 5m0s",
			},
		},
		"the last node is drained": {
			nodes: []string{r1 + " drained"}, shards: []string{"n1* ~r1"},
			want: []string{"remove the replica of shard 0 from node r1: node r1 is drained"},
		},
		"no space": {
			nodes: []string{r1 + " free=0"}, shards: []string{"n1*"},
			blocked: []string{`no non-voting node in zone "d" has space for shard 0: add one`},
		},
		"no voter waits for one that is down": {
			nodes: []string{"n2", r1 + " unreachable=1s"}, shards: []string{"n1* +~r1"},
			want: []string{"add a replica of shard 0 on node n2: the shard has 1 replica, and shall have 3"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			plan := Rebalance(parse(t, append(test.nodes, "n1"), test.shards))
			compare(t, stepsOf(plan), test.want)
			compare(t, plan.Blocked, test.blocked)
		})
	}
}

// TestReadReplicasSettle takes only the first step of each plan, as the balancer does.
func TestReadReplicasSettle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		names := []string{"r1", "r2", "r3"}
		for _, name := range names {
			n := rapid.SampledFrom(c.Nodes).Draw(t, "like")
			n.Name, n.NonVoting = name, true
			c.Nodes = append(c.Nodes, n)
		}
		c.Shards = c.Shards[:min(4, len(c.Shards))]
		for i := range c.Shards {
			some := rapid.SliceOfDistinct(rapid.SampledFrom(names), rapid.ID).Draw(t, "read replicas")
			serving := rapid.IntRange(0, len(some)).Draw(t, "serving")
			c.Shards[i].ReadReplicas, c.Shards[i].NewReadReplicas = some[:serving], some[serving:]
		}
		c = c.normal()
		for taken, plan := 0, Rebalance(c); len(plan.Steps) > 0; taken, plan = taken+1, Rebalance(c) {
			step := plan.Steps[0]
			if taken > 200 ||
				(step.Kind != RemoveReplica && slices.Contains(names, step.Node) != (step.Kind == AddReadReplica)) {
				t.Fatalf("step %d: %v", taken, step)
			}
			c.apply(step)
		}
	})
}

func TestReadReplicasMustFitTheDisk(t *testing.T) {
	for capacity, want := range map[int64]int{50: 0, 150: 1, 250: 2} {
		plan := Rebalance(Cluster{
			Factor: 1,
			Nodes: []Node{
				{Name: "v", FreeBytes: 1000},
				{Name: "r", NonVoting: true, FreeBytes: 1000, Capacity: capacity},
			},
			Shards: []Shard{
				{Number: 0, Bytes: 100, Leader: "v", Voters: []string{"v"}},
				{Number: 1, Bytes: 100, Leader: "v", Voters: []string{"v"}},
			},
		})
		if len(plan.Steps) != want {
			t.Errorf("with a capacity of %d the steps are %v", capacity, plan.Steps)
		}
	}
}

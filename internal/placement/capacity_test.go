package placement

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
)

// sized names nodes n1, n2, ... with these capacities, in GB.
func sized(capacities ...int) (nodes []string) {
	for i, capacity := range capacities {
		nodes = append(nodes, fmt.Sprintf("n%d capacity=%d", i+1, capacity))
	}
	return nodes
}

func TestNumbersOfReplicasFollowCapacity(t *testing.T) {
	for _, test := range []struct {
		capacities []int
		shards     int
		want       []int
	}{
		{[]int{256, 256, 256, 16}, 4, []int{4, 4, 4, 0}},
		{[]int{256, 256, 256, 16}, 33, []int{33, 32, 32, 2}},
		{[]int{64, 64, 64, 32}, 7, []int{6, 6, 6, 3}},
		{[]int{64, 16, 16, 16, 16}, 4, []int{4, 2, 2, 2, 2}},
		{[]int{91, 95, 100, 100}, 3, []int{3, 2, 2, 2}}, // they count as equal
		{[]int{256, 256, 16}, 4, []int{4, 4, 4}},
	} {
		c := parse(t, sized(test.capacities...), nil)
		c.Shards = Create(c.Nodes, test.shards, 3)
		var got []int
		for _, n := range c.Nodes {
			replicas, _ := c.held(n.Name)
			got = append(got, replicas)
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("capacities %v, %d shards: replicas %v, want %v", test.capacities, test.shards, got, test.want)
		}
	}
}

func TestNodesAreKeptFromFillingUp(t *testing.T) {
	zoned := func(capacity int) []string {
		return []string{
			"n1 zone=a capacity=100",
			"n2 zone=a capacity=100",
			"n3 zone=b capacity=100",
			fmt.Sprint("n4 zone=c capacity=", capacity),
		}
	}
	for _, test := range []struct {
		name          string
		nodes, shards []string
		want          []string // new replicas
	}{
		{
			"a small node joins",
			sized(256, 256, 256, 16),
			[]string{"n1* n2 n3", "n1 n2* n3", "n1 n2 n3*", "n1* n2 n3"},
			nil,
		},
		{"a small node has too many", sized(100, 100, 100, 10), []string{"n1* n2 n4"},
			[]string{"add a replica of shard 0 on node n3: node n3 has no replicas yet"}},
		{
			"a shard has grown to 80 %",
			sized(100, 100, 100, 50),
			[]string{"n1* n2 n4 bytes=40", "n1 n2* n3", "n1 n2 n3*"},
			nil,
		},
		{
			"a shard has grown beyond 80 %, and a small one takes its place",
			sized(100, 100, 100, 50),
			[]string{"n1* n2 n4 bytes=41", "n1 n2* n3", "n1 n2 n3*"},
			[]string{
				"add a replica of shard 0 on node n3: node n4 is 82 % full",
				"add a replica of shard 2 on node n4: node n4 has no replicas yet",
			},
		},
		{"that copy goes on", sized(100, 100, 100, 50), []string{"n1* n2 n4 +n3 bytes=41", "n1 n2* n3", "n1 n2 n3*"},
			[]string{
				"add a replica of shard 0 on node n3: node n4 is 82 % full",
				"add a replica of shard 2 on node n4: node n4 has no replicas yet",
			}},
		{"the other node would be as full", sized(100, 100, 100, 100), []string{"n1* n2 n3 bytes=85"}, nil},
		{"the other node would be full, too", sized(100, 100, 40, 50), []string{"n1* n2 n3 bytes=50"}, nil},
		{
			"even numbers fill no node",
			sized(100, 100, 100, 52),
			[]string{"n1* n2 n3 bytes=38", "n1 n2* n3 bytes=38"},
			nil,
		},
		{"a missing replica may fill one", sized(100, 100, 50), []string{"n1* n2 bytes=49"},
			[]string{"add a replica of shard 0 on node n3: the shard has 2 replicas, and shall have 3"}},
		{"another zone is worth 85 %", zoned(20), []string{"n1* n2 n3 bytes=17"},
			[]string{"add a replica of shard 0 on node n4: zone a has 2 replicas of the shard"}},
		{"but no more", zoned(20), []string{"n1* n2 n3 bytes=18"}, nil},
		{"a zone is kept up to 95 %", zoned(20), []string{"n1* n3 n4 bytes=19"}, nil},
		{"but writes are worth more", zoned(20), []string{"n1* n3 n4 bytes=20"},
			[]string{"add a replica of shard 0 on node n2: node n4 is 100 % full"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got []string
			for _, s := range Rebalance(parse(t, test.nodes, test.shards)).Steps {
				if s.Kind == AddReplica {
					got = append(got, s.String())
				}
			}
			compare(t, got, test.want)
		})
	}
}

// TestAddingANodeCostsNoRoom: whatever its size, and however the shards grow afterwards, no node
// stays almost full while the first nodes have ample room for all data.
func TestAddingANodeCostsNoRoom(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const large = 1000 * gigabyte
		var c Cluster
		for i := range rapid.IntRange(4, 7).Draw(t, "nodes") {
			n := Node{Name: fmt.Sprint("n", i+1), Capacity: large, FreeBytes: large}
			if i >= 3 {
				n.Capacity = rapid.Int64Range(1, 1000).Draw(t, "capacity") * gigabyte
			}
			c.Nodes = append(c.Nodes, n)
		}
		c.Shards = Create(c.Nodes[:3], rapid.IntRange(1, 10).Draw(t, "shards"), 3)
		for range 6 {
			c, _ = c.rebalance()
			for _, n := range c.Nodes {
				if full := n.fullness(c.stored(n.Name)); full > almostFull {
					t.Fatalf("node %s is %.0f %% full in %+v", n.Name, 100*full, c)
				}
			}
			grows := rapid.IntRange(0, len(c.Shards)-1).Draw(t, "shard")
			c.Shards[grows].Bytes += rapid.Int64Range(0, 100).Draw(t, "growth") * gigabyte
		}
	})
}

// checkPlansEnd plans anew after the next step of at most so many shards, as the balancer does.
func checkPlansEnd(t rapid.TB, c Cluster, shards int) {
	c = c.normal()
	for range 100 {
		plan, isBusy := Rebalance(c), map[wire.Shard]bool{}
		if len(plan.Steps) == 0 {
			return
		}
		for _, step := range plan.Steps {
			switch s := c.shard(step.Shard); {
			case isBusy[step.Shard] || len(isBusy) >= shards || step.Waits:
			case step.Kind == AddReplica && !slices.Contains(s.Learners, step.Node):
				s.Learners = append(s.Learners, step.Node)
				c.node(step.Node).FreeBytes -= step.Bytes
			default:
				c.apply(step)
			}
			isBusy[step.Shard] = true
		}
	}
	t.Fatalf("it goes on with %q in %v", Rebalance(c).Steps, c)
}

// TestPlansEndWhileTheyAreCarriedOut: a copy must not be begun by one rule and given up by another.
func TestPlansEndWhileTheyAreCarriedOut(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		checkPlansEnd(t, c, len(c.Shards))
	})
}

// TestNoCopyIsBegunAndGivenUpForEver has clusters that the random test draws too rarely.
func TestNoCopyIsBegunAndGivenUpForEver(t *testing.T) {
	for _, test := range []struct {
		name, zones string // one letter for each node
		factor      int
		capacities  []int
		shards      []string
	}{
		{"a full node would fill another", "cbaaaa", 3, []int{15, 20, 10, 40, 40, 15},
			[]string{"n1* n3 n4 bytes=3", "n1* n5 n6 bytes=8", "n1 n4* n5 bytes=11", "n2* n4 n5 bytes=9"}},
		{"an exchange would prefer the emptier node", "bbcdcc", 2, []int{10, 20, 30, 10, 20, 20},
			[]string{
				"n1 n5* bytes=10", "n2* n3 bytes=9", "n2 n3* bytes=3", "n1* n4 bytes=12", "n4* n6 bytes=8",
				"n3 n4* bytes=5",
			}},
		{"the learner would change the target", "dbcdd", 2, []int{20, 20, 40, 40, 40},
			[]string{"n2* n4 bytes=5", "n1 n4* bytes=11", "n3* n5", "n1 n4* bytes=11", "n1* n5 bytes=7", "n1* n4"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := parse(t, sized(test.capacities...), test.shards)
			c.Factor = test.factor
			for i := range c.Nodes {
				c.Nodes[i].Zone = test.zones[i : i+1]
			}
			checkPlansEnd(t, c, len(c.Shards))
			checkPlansEnd(t, c, 1) // the steps of the others take long
		})
	}
}

func TestCopyWaitsForItsRoom(t *testing.T) {
	c := parse(t, sized(100, 100, 100, 50), []string{"n1* n2 n4 bytes=50", "n1 n2* n3", "n1 n2 n3*"})
	var got []string
	for _, s := range Rebalance(c).Steps {
		if s.Kind == AddReplica {
			got = append(got, fmt.Sprint(s.Node, " waits: ", s.Waits))
		}
	}
	compare(t, got, []string{"n3 waits: false", "n4 waits: true"})
}

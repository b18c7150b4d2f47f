package placement

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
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
		return []string{"n1 zone=a capacity=100", "n2 zone=a capacity=100", "n3 zone=b capacity=100", fmt.Sprint("n4 zone=c capacity=", capacity)}
	}
	for _, test := range []struct {
		name          string
		nodes, shards []string
		want          []string // new replicas
	}{
		{"a small node joins", sized(256, 256, 256, 16), []string{"n1* n2 n3", "n1 n2* n3", "n1 n2 n3*", "n1* n2 n3"}, nil},
		{"a small node has too many", sized(100, 100, 100, 10), []string{"n1* n2 n4"},
			[]string{"add a replica of shard 0 on node n3: node n3 has no replicas yet"}},
		{"a shard has grown to 80 %", sized(100, 100, 100, 50), []string{"n1* n2 n4 bytes=40", "n1 n2* n3", "n1 n2 n3*"}, nil},
		{"a shard has grown beyond 80 %, and a small one takes its place", sized(100, 100, 100, 50), []string{"n1* n2 n4 bytes=41", "n1 n2* n3", "n1 n2 n3*"},
			[]string{"add a replica of shard 0 on node n3: node n4 is 82 % full", "add a replica of shard 2 on node n4: node n4 has no replicas yet"}},
		{"that copy goes on", sized(100, 100, 100, 50), []string{"n1* n2 n4 +n3 bytes=41", "n1 n2* n3", "n1 n2 n3*"},
			[]string{"add a replica of shard 0 on node n3: node n4 is 82 % full", "add a replica of shard 2 on node n4: node n4 has no replicas yet"}},
		{"the other node would be as full", sized(100, 100, 100, 100), []string{"n1* n2 n3 bytes=85"}, nil},
		{"even numbers fill no node", sized(100, 100, 100, 52), []string{"n1* n2 n3 bytes=38", "n1 n2* n3 bytes=38"}, nil},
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

// TestPlansEndWhileTheyAreCarriedOut takes one step of each shard and plans anew, as the balancer
// does. A copy must not be begun by one rule and given up by another.
func TestPlansEndWhileTheyAreCarriedOut(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t).normal()
		for range 60 {
			plan, isBusy := Rebalance(c), map[int]bool{}
			if len(plan.Steps) == 0 {
				return
			}
			for _, step := range plan.Steps {
				switch s := c.shard(step.Shard); {
				case isBusy[step.Shard]:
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
	})
}

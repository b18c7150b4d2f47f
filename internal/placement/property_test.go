package placement

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
)

// drawCluster draws any cluster: nodes that are unreachable, drained or nearly full, replicas
// anywhere, and what is left of plans that did not end.
func drawCluster(t *rapid.T) Cluster {
	c := Cluster{ReplaceAfter: 5 * time.Minute, Factor: rapid.IntRange(0, 5).Draw(t, "factor")}
	c.LeaderZone = rapid.SampledFrom([]string{"", "a"}).Draw(t, "zone of leaders")
	var names []string
	for i := range rapid.IntRange(1, 8).Draw(t, "nodes") {
		names = append(names, fmt.Sprint("n", i+1))
		c.Nodes = append(c.Nodes, Node{
			Name:      names[i],
			Zone:      rapid.SampledFrom([]string{"", "a", "b", "c"}).Draw(t, "zone"),
			Capacity:  rapid.SampledFrom([]int64{0, 0, 5, 15, 20, 21, 40, 1000}).Draw(t, "capacity") * gigabyte,
			FreeBytes: rapid.SampledFrom([]int64{-1, 0, 3, 10, 1000}).Draw(t, "free") * gigabyte,
			UnreachableFor: rapid.SampledFrom([]time.Duration{0, 0, 0, 0, 0, 0, 0, time.Second, 5 * time.Minute}).
				Draw(t, "unreachable"),
			Draining:  rapid.IntRange(0, 5).Draw(t, "drained") == 0,
			DiskFails: rapid.IntRange(0, 9).Draw(t, "disk fails") == 9,
			SlowLink:  rapid.IntRange(0, 9).Draw(t, "slow link") == 9,
		})
	}
	for i := range rapid.IntRange(1, 8).Draw(t, "shards") {
		order := rapid.Permutation(names).Draw(t, "order")
		voters := rapid.IntRange(1, min(5, len(order))).Draw(t, "voters")
		learners := rapid.IntRange(0, min(1, len(order)-voters)).Draw(t, "learners")
		s := Shard{
			Number:   wire.Shard(i),
			Bytes:    rapid.Int64Range(0, 12).Draw(t, "size") * gigabyte,
			Load:     rapid.Int64Range(0, 5000).Draw(t, "load"),
			Voters:   order[:voters],
			Learners: order[voters : voters+learners],
		}
		if led := c.reachableVoters(&s); 2*len(led) > voters {
			s.Leader = rapid.SampledFrom(led).Draw(t, "leader")
		}
		c.Shards = append(c.Shards, s)
	}
	return c
}

// TestEachStepIsSafe carries plans out on a model of its own, and checks it after each step.
func TestEachStepIsSafe(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		plan := Rebalance(c)
		m := newModel(c)
		for i, step := range plan.Steps {
			t.Logf("step %d: %v", i, step)
			m.carryOut(t, step)
		}
		m.checkLearners(t)
		if next := Rebalance(m.cluster()); len(next.Steps) > 0 || !slices.Equal(next.Blocked, plan.Blocked) {
			t.Errorf("after the plan was carried out, there is another one: %q, blocked %q", next.Steps, next.Blocked)
		}
	})
}

// TestOrderOfTheInputDoesNotMatter: two nodes that list the cluster differently plan the same.
func TestOrderOfTheInputDoesNotMatter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := drawCluster(t)
		want := Rebalance(c)
		random := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
		shuffled := c
		shuffled.Nodes, shuffled.Shards = slices.Clone(c.Nodes), slices.Clone(c.Shards)
		shuffle(random, shuffled.Nodes)
		shuffle(random, shuffled.Shards)
		for i := range shuffled.Shards {
			shuffled.Shards[i].Voters = slices.Clone(shuffled.Shards[i].Voters)
			shuffle(random, shuffled.Shards[i].Voters)
		}
		before := fmt.Sprint(shuffled)
		if got := Rebalance(shuffled); !reflect.DeepEqual(got, want) {
			t.Errorf("%v\nother order: %v", want, got)
		}
		if fmt.Sprint(shuffled) != before {
			t.Errorf("the input was changed:\n%v\n%s", shuffled, before)
		}
	})
}

func shuffle[T any](random *rand.Rand, list []T) {
	random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
}

// TestSmallChangesOfLoadMoveNothing: while each load stays within 5 % of some value, leaders are
// exchanged once at most.
func TestSmallChangesOfLoadMoveNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var nodes []Node
		for i := range rapid.IntRange(2, 6).Draw(t, "nodes") {
			nodes = append(nodes, Node{Name: fmt.Sprint("n", i+1), FreeBytes: 1000 * gigabyte})
		}
		c := Cluster{Nodes: nodes, Shards: Create(nodes, rapid.IntRange(1, 12).Draw(t, "shards"), 3)}
		loads := make([]int64, len(c.Shards))
		for i := range loads {
			loads[i] = rapid.Int64Range(0, 100_000).Draw(t, "load")
		}
		exchanges := 0
		for range 10 {
			for i, load := range loads {
				c.Shards[i].Load = load * rapid.Int64Range(95, 105).Draw(t, "percent") / 100
			}
			after, plan := c.rebalance()
			if c = after; len(plan.Steps) > 0 {
				exchanges++
			}
		}
		if exchanges > 1 {
			t.Errorf("%d plans had steps", exchanges)
		}
	})
}

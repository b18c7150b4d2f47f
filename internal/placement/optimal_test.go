package placement

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/client/wire"
)

// sets is a placement: for each shard, the set of its nodes as bits.
type sets []uint

// forEachPlacement calls f with each placement of so many shards that gives each between fewest and
// most replicas.
func forEachPlacement(shards, nodes, fewest, most int, f func(sets)) {
	at := make(sets, shards)
	var nodeIndex func(shard int)
	nodeIndex = func(shard int) {
		if shard == shards {
			f(at)
			return
		}
		for at[shard] = 0; at[shard] < 1<<nodes; at[shard]++ {
			if n := bits.OnesCount(at[shard]); n >= fewest && n <= most {
				nodeIndex(shard + 1)
			}
		}
	}
	nodeIndex(0)
}

func members(set uint) (nodes []int) {
	for i := 0; set>>i > 0; i++ {
		if set>>i&1 == 1 {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// setsOf is where the voters are.
func setsOf(c Cluster) (at sets) {
	for _, s := range c.Shards {
		set := uint(0)
		for i, n := range c.Nodes {
			if slices.Contains(s.Voters, n.Name) {
				set |= 1 << i
			}
		}
		at = append(at, set)
	}
	return at
}

// value judges a placement by the rules 1 to 4 of the package, and by the bytes that are copied
// from the present one. Less is better, from left to right. It is nil if a shard is on a node that
// cannot take it.
func value(c Cluster, at sets) []int64 {
	v := make([]int64, 5)
	count := make([]int64, len(c.Nodes))
	for shard, before := range setsOf(c) {
		v[0] += int64(c.Factor - len(members(at[shard])))
		zones := map[string]int64{}
		for _, i := range members(at[shard]) {
			n := c.Nodes[i]
			moved := before>>i&1 == 0
			switch {
			case moved && (n.Draining || n.UnreachableFor > 0):
				return nil
			case n.UnreachableFor > 0:
				v[1] += 2
			case n.Draining:
				v[1]++
			default:
				v[2] += zones[n.Zone]
				zones[n.Zone]++
				count[i]++
			}
			if moved {
				v[4] += c.Shards[shard].Bytes
			}
		}
	}
	for _, n := range count {
		v[3] += n * n
	}
	return v
}

// TestFewestBytes compares plans with all placements that there are. The shards are too small for
// exchanges by size.
func TestFewestBytes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := Cluster{Factor: rapid.IntRange(1, 3).Draw(t, "factor"), ReplaceAfter: time.Minute}
		var names []string
		for i := range rapid.IntRange(3, 5).Draw(t, "nodes") {
			names = append(names, fmt.Sprint("n", i+1))
			c.Nodes = append(c.Nodes, Node{
				Name:      names[i],
				FreeBytes: gigabyte,
				Zone:      rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "zone"),
			})
		}
		c.Nodes[0].Draining = rapid.Bool().Draw(t, "first node is drained")
		if rapid.Bool().Draw(t, "last node is dead") {
			c.Nodes[len(names)-1].UnreachableFor = time.Minute
		}
		for i := range rapid.IntRange(1, 3).Draw(t, "shards") {
			s := Shard{Number: wire.Shard(i), Bytes: rapid.Int64Range(1, 6<<20).Draw(t, "size")}
			s.Voters = rapid.Permutation(names).Draw(t, "order")[:rapid.IntRange(1, 3).Draw(t, "voters")]
			if reachable := c.reachableVoters(&s); 2*len(reachable) > len(s.Voters) {
				s.Leader = reachable[0]
			} else {
				s.Voters, s.Leader = names[:1], names[0]
			}
			c.Shards = append(c.Shards, s)
		}

		var least []int64
		forEachPlacement(len(c.Shards), len(c.Nodes), 0, c.Factor, func(at sets) {
			if v := value(c, at); v != nil && (least == nil || slices.Compare(v, least) < 0) {
				least = v
			}
		})
		after, plan := c.rebalance()
		if got := value(c, setsOf(after)); !slices.Equal(got, least) || plan.Bytes() != least[4] {
			t.Errorf("%v\nleads to %v, with %d bytes copied, but %v is possible", plan.Steps, got, plan.Bytes(), least)
		}
	})
}

// exchangeable reports whether two nodes can exchange replicas so that the fuller one gets rid of a
// tenth of its bytes, and at most four times as much is copied: rule 5 of the package.
func exchangeable(c Cluster, at sets) bool {
	held, count := make([]int64, len(c.Nodes)), make([]int, len(c.Nodes))
	for shard, set := range at {
		for _, i := range members(set) {
			held[i] += c.Shards[shard].Bytes + smallShard
			count[i]++
		}
	}
	for a := range c.Nodes {
		for b := range c.Nodes {
			for x := range at {
				if held[a] <= held[b] || at[x]>>a&1 == 0 || at[x]>>b&1 == 1 {
					continue
				}
				for y := range len(at) + 1 { // the last one: nothing comes back
					difference, copied := c.Shards[x].Bytes, c.Shards[x].Bytes
					if y < len(at) {
						if at[y]>>a&1 == 1 || at[y]>>b&1 == 0 {
							continue
						}
						difference -= c.Shards[y].Bytes
						copied += c.Shards[y].Bytes
					} else if difference += smallShard; count[a] != count[b]+1 {
						continue
					}
					relief := held[a] - max(held[a]-difference, held[b]+difference)
					if 10*relief >= held[a] && copied <= 4*relief {
						return true
					}
				}
			}
		}
	}
	return false
}

// TestBytesWithLargeShards measures how close plans come to the fewest bytes where sizes differ so
// much that replicas are exchanged. There is no proof for these. The comment at Rebalance has the
// numbers.
func TestBytesWithLargeShards(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	const clusters = 100
	exact, near, copied, needed := 0, 0, int64(0), int64(0)
	for range clusters {
		var nodes []Node
		for i := range 4 + random.IntN(2) {
			nodes = append(nodes, Node{Name: fmt.Sprint("n", i+1), FreeBytes: 1000 * gigabyte})
		}
		c := Cluster{Nodes: nodes, Factor: 3, Shards: Create(nodes[:3+random.IntN(len(nodes)-3)], 2+random.IntN(3), 3)}
		for i := range c.Shards {
			c.Shards[i].Bytes = (1 + random.Int64N(50)) * gigabyte
		}
		var least []int64
		forEachPlacement(len(c.Shards), len(nodes), 3, 3, func(at sets) {
			if v := value(c, at); (least == nil || slices.Compare(v, least) < 0) && !exchangeable(c, at) {
				least = v
			}
		})
		got := Rebalance(c).Bytes()
		copied += got
		needed += least[4]
		if got == least[4] {
			exact++
		}
		if got*10 <= least[4]*11 {
			near++
		}
	}
	t.Logf("of %d plans %d copy the fewest bytes, %d at most 10 %% more; all together %.1f %% more",
		clusters, exact, near, 100*(float64(copied)/float64(needed)-1))
	if exact < clusters*85/100 || copied*100 > needed*105 {
		t.Error("plans copy more than they did")
	}
}

package placement

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func testLimits() SplitLimits { return SplitLimits{Load: 5000, After: 5 * time.Minute, Shards: 256} }

func TestNextSplit(t *testing.T) {
	three, four := sized(100, 100, 100), sized(100, 100, 100, 100)
	fourth := func(state string) []string { return append(sized(100, 100, 100), "n4 capacity=100 "+state) }
	hot := []string{"n1* n2 n3 load=9000 busy=5m", "n1 n2* n3", "n1 n2 n3*"}
	const (
		large = "0: it has 30.0GiB, the limit is 25.0GiB, and node n4 has room for a half"
		busy  = "0: it has had more than 5000 operations a second for 5m0s, now 9000, and two nodes can share them"
	)
	for _, test := range []struct {
		name          string
		nodes, shards []string
		change        func(*Cluster, *SplitLimits)
		want          string
	}{
		{name: "large", nodes: four, shards: []string{"n1* n2 n3 bytes=30"}, want: large},
		{name: "not large", nodes: four, shards: []string{"n1* n2 n3 bytes=24"}},
		{name: "each node has all data anyway", nodes: three, shards: []string{"n1* n2 n3 bytes=30"}},
		{name: "the other node is too small", nodes: sized(100, 100, 100, 20), shards: []string{"n1* n2 n3 bytes=30"}},
		{
			name:   "a small node makes no shard large",
			nodes:  sized(100, 100, 100, 20),
			shards: []string{"n1* n2 n3 bytes=10"},
		},
		{name: "the other node is drained", nodes: fourth("drained"), shards: []string{"n1* n2 n3 bytes=30"}},
		{
			name:   "the other node is unreachable",
			nodes:  fourth("unreachable=1s"),
			shards: []string{"n1* n2 n3 bytes=30"},
		},
		{
			name:   "a lost node has no replicas left",
			nodes:  append(four, "n5 unreachable=1h"),
			shards: []string{"n1* n2 n3 bytes=30"},
			want:   large,
		},
		{
			name:   "a voter is unreachable",
			nodes:  append(four, "n5 unreachable=1s"),
			shards: []string{"n1* n2 n5 bytes=30"},
		},
		{
			name:   "the disk of a voter fails",
			nodes:  append(four, "n5 disk-fails"),
			shards: []string{"n1* n2 n5 bytes=30"},
		},
		{name: "replicas move first", nodes: four, shards: []string{"n1* n2 n3 bytes=30", "n1 n2* n3"}},
		{name: "one key has most bytes", nodes: four, shards: []string{"n1* n2 n3 bytes=30"},
			change: func(c *Cluster, _ *SplitLimits) { c.Shards[0].NotBySize = true }},
		{name: "a higher limit", nodes: four, shards: []string{"n1* n2 n3 bytes=30"},
			change: func(_ *Cluster, l *SplitLimits) { l.Bytes = 31 * gigabyte }},
		{name: "tiny nodes", nodes: four, shards: []string{"n1* n2 n3"}, change: func(c *Cluster, _ *SplitLimits) {
			c.Shards[0].Bytes = 4 << 20
			for i := range c.Nodes {
				c.Nodes[i].Capacity = 8 << 20
			}
		}},

		{name: "busy", nodes: three, shards: hot, want: busy},
		{name: "not for long", nodes: three, shards: []string{"n1* n2 n3 load=9000 busy=4m"}},
		{name: "not busy enough", nodes: three, shards: []string{"n1* n2 n3 load=4000 busy=1h"}},
		{
			name:   "all nodes are busy",
			nodes:  three,
			shards: []string{hot[0], "n1 n2* n3 load=3000", "n1 n2 n3* load=3000"},
		},
		{name: "a single node", nodes: three[:1], shards: []string{"n1* load=9000 busy=1h"}},
		{
			name:   "the idle node would get no replica",
			nodes:  sized(100, 100, 100, 2),
			shards: []string{hot[0], "n1 n2* n3 load=8000", "n1 n2 n3* load=8000"},
		},
		{
			name:   "one key has most load",
			nodes:  three,
			shards: hot,
			change: func(c *Cluster, _ *SplitLimits) { c.Shards[0].NotByLoad = true },
		},
		{
			name:   "eight shards on three nodes",
			nodes:  three,
			shards: slices.Concat(hot, hot[1:], hot[1:], []string{"n1* n2 n3"}),
			want:   busy,
		},
		{
			name:   "nine shards on three nodes",
			nodes:  three,
			shards: slices.Concat(hot, hot[1:], hot[1:], []string{"n1* n2 n3", "n1* n2 n3"}),
		},
		{
			name:   "no more shards are possible",
			nodes:  three,
			shards: hot,
			change: func(_ *Cluster, l *SplitLimits) { l.Shards = 3 },
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, limits, got := parse(t, test.nodes, test.shards), testLimits(), ""
			if test.change != nil {
				test.change(&c, &limits)
			}
			if split, found := NextSplit(c, limits); found {
				got = fmt.Sprint(split.Shard, ": ", split.Reason)
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

// settle carries out all moves and splits that a cluster makes by itself.
func settle(c Cluster) Cluster {
	for {
		c, _ = c.rebalance()
		split, found := NextSplit(c, testLimits())
		if !found {
			return c
		}
		c = c.withSplit(split.Shard)
	}
}

// TestOperatorOnlyAddsMachines: three nodes are almost full, or busy. With twice as many or more,
// data and load are spread, and the cluster comes to rest.
func TestOperatorOnlyAddsMachines(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const capacity = 120 * gigabyte
		shards, nodes := rapid.IntRange(1, 3).Draw(t, "shards"), rapid.IntRange(6, 10).Draw(t, "nodes")
		data, load := rapid.Int64Range(0, 110).Draw(t, "data")*gigabyte, rapid.Int64Range(0, 100).Draw(t, "load")*3000
		var c Cluster
		for i := range nodes {
			c.Nodes = append(c.Nodes, Node{Name: fmt.Sprint("n", i), Capacity: capacity, FreeBytes: capacity})
		}
		c.Shards = Create(c.Nodes[:3], shards, 3)
		for i := range c.Shards {
			c.Shards[i].Bytes, c.Shards[i].Load, c.Shards[i].BusyFor = data/int64(shards), load/int64(shards), time.Hour
		}
		c = settle(c)
		if len(c.Shards) > ShardsPerNode*nodes || (data < capacity/4 && load < 5000 && len(c.Shards) > shards) {
			t.Errorf("%d shards", len(c.Shards))
		}
		for _, n := range c.Nodes {
			_, led := c.led(n.Name)
			if n.fullness(c.stored(n.Name)) > balanceFillLimit || led > max(5000, 2*load/int64(nodes)) {
				t.Errorf("node %s has %d GB, and leads %d operations a second: %+v",
					n.Name, c.stored(n.Name)/gigabyte, led, c.Shards)
			}
		}
	})
}

func TestOnlyAHealthyClusterSplits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c, _ := drawCluster(t).rebalance()
		if _, found := NextSplit(c, SplitLimits{Bytes: 1, Load: 1, Shards: 256}); !found {
			return
		}
		for _, s := range c.Shards {
			fails := func(name string) bool {
				n := c.node(name)
				return n.UnreachableFor > 0 || n.Draining || n.DiskFails
			}
			if s.Leader == "" || len(s.Learners) > 0 || len(s.Voters) > c.Factor ||
				slices.ContainsFunc(s.Voters, fails) {
				t.Errorf("a split begins beside %+v", s)
			}
		}
	})
}

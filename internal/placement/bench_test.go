package placement

import (
	"fmt"
	"testing"
)

// BenchmarkRebalance plans for 100 nodes in 5 zones with 300 shards.
func BenchmarkRebalance(b *testing.B) {
	var nodes []Node
	for i := range 100 {
		nodes = append(nodes, Node{Name: fmt.Sprintf("n%02d", i), Zone: fmt.Sprint(i % 5), FreeBytes: 1000 * gigabyte})
	}
	grown := Cluster{Nodes: nodes, Shards: Create(nodes[:50], 300, 3)}
	for i := range grown.Shards {
		grown.Shards[i].Bytes, grown.Shards[i].Load = int64(i%7+1)*gigabyte, int64(i%11)*100
	}
	balanced, _ := grown.rebalance()
	drained := balanced.normal()
	drained.Nodes[0].Draining = true
	for name, c := range map[string]Cluster{
		"nothing to do":       balanced,
		"a node is drained":   drained,
		"50 nodes become 100": grown,
	} {
		b.Run(name, func(b *testing.B) {
			steps := 0
			for b.Loop() {
				steps = len(Rebalance(c).Steps)
			}
			b.ReportMetric(float64(steps), "steps")
		})
	}
}

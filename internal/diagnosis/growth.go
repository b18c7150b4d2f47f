package diagnosis

import (
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/wire"
)

// ofSmallDisks finds nodes whose disk, not their memory, is about to limit their data.
func ofSmallDisks(nodes []*Node, plan wire.PlacementPlan) (all []Finding) {
	for _, planned := range plan.Nodes {
		at, capacity := slices.IndexFunc(nodes, func(n *Node) bool { return n.Name == planned.Name }), uint64(planned.CapacityBytes)
		if at >= 0 && IsAlmostFull(nodes[at].Bytes, capacity) && !IsAlmostFull(nodes[at].Bytes, nodes[at].Quota) {
			text := fmt.Sprintf("the disk of node %s is small for its data, and may fill up with snapshots and log: make space, or add a node", planned.Name)
			all = append(all, Finding{ID: "small-disk/" + planned.Name, Severity: Warning, Text: text})
		}
	}
	return all
}

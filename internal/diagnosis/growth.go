package diagnosis

import (
	"fmt"
	"slices"

	"github.com/kvorum/kvorum/client/wire"
)

// ofSmallDisks finds nodes whose disk, not their memory, is about to limit their data.
func ofSmallDisks(nodes []*Node, plan wire.PlacementPlan) (all []Finding) {
	for _, planned := range plan.Nodes {
		at := slices.IndexFunc(nodes, func(n *Node) bool { return n.Name == planned.Name })
		capacity := uint64(planned.CapacityBytes)
		if at >= 0 && IsAlmostFull(nodes[at].Bytes, capacity) && !IsAlmostFull(nodes[at].Bytes, nodes[at].Quota) {
			text := fmt.Sprintf("the disk of node %s is small for its data, and may fill up with snapshots and log: "+
				"make space, or add a node", planned.Name)
			all = append(all, Finding{ID: "small-disk/" + planned.Name, Severity: Warning, Text: text})
		}
	}
	return all
}

// ofAutomaticSplits reports the recent automatic splits with their reasons, and the splits that
// were needed but refused.
func ofAutomaticSplits(plan wire.PlacementPlan) (all []Finding) {
	for _, s := range plan.AutomaticSplits {
		if s.Refusal != "" {
			text := fmt.Sprintf("shard %d should be split: %s; but %s", s.Shard, s.Reason, s.Refusal)
			all = append(all, Finding{ID: fmt.Sprint("not-split/", s.Shard), Severity: Warning, Text: text})
			continue
		}
		text := fmt.Sprintf("shard %d is split automatically, into itself and shard %d: %s",
			s.Shard, s.NewShard, s.Reason)
		all = append(all, Finding{
			ID:       fmt.Sprint("automatic-split/", s.NewShard),
			Severity: Progress,
			Text:     text,
			Seconds:  s.Seconds,
		})
	}
	return all
}

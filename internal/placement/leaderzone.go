package placement

import "slices"

func (c *Cluster) isInLeaderZone(n *Node) bool { return c.LeaderZone != "" && n.Zone == c.LeaderZone }

// leaderZoneNumber returns the number that Cluster.zones assigns to the leader zone, or 0 if there
// is no such zone. Each shard needs a voter in that zone.
func (c *Cluster) leaderZoneNumber() int {
	for nodeIndex, zone := range c.zones() {
		if c.isInLeaderZone(&c.Nodes[nodeIndex]) {
			return zone
		}
	}
	return 0
}

// preferLeaderZone narrows the candidates for a shard's leader to the nodes in the leader zone that
// are not being drained. If there is no such candidate, it returns choices unchanged.
func (c *Cluster) preferLeaderZone(choices []choice) []choice {
	preferred := slices.DeleteFunc(slices.Clone(choices), func(one choice) bool {
		n := &c.Nodes[one.nodeIndex]
		return !c.isInLeaderZone(n) || n.Draining
	})
	if len(preferred) == 0 {
		return choices
	}
	return preferred
}

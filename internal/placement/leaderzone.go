package placement

import "slices"

func (c *Cluster) isInLeaderZone(n *Node) bool { return c.LeaderZone != "" && n.Zone == c.LeaderZone }

// leaderZoneNumber is the number that zones gives to the zone of leaders; 0 if there is none. Each
// shard needs a voter there.
func (c *Cluster) leaderZoneNumber() int {
	for place, zone := range c.zones() {
		if c.isInLeaderZone(&c.Nodes[place]) {
			return zone
		}
	}
	return 0
}

// preferLeaderZone keeps those choices for a leader that are in the zone of leaders, if there are
// any on nodes that are not drained.
func (c *Cluster) preferLeaderZone(choices []choice) []choice {
	preferred := slices.DeleteFunc(slices.Clone(choices), func(one choice) bool {
		n := &c.Nodes[one.place]
		return !c.isInLeaderZone(n) || n.Draining
	})
	if len(preferred) == 0 {
		return choices
	}
	return preferred
}

package schedule

import (
	"slices"
	"strconv"
)

// UsualReplicas is the number of voters of a shard without the flag --replicas.
const UsualReplicas = 3

// Replicas is the number of voters with which each shard begins, if there are enough nodes.
func (s *Schedule) Replicas() int {
	if replicas, err := strconv.Atoi(s.Flag("replicas")); err == nil {
		return replicas
	}
	return UsualReplicas
}

// ZoneOf returns the zone of the node with this name, or "".
func (s *Schedule) ZoneOf(node string) string {
	for i, zone := range s.Zones {
		if NodeName(i) == node {
			return zone
		}
	}
	return ""
}

// ClientZone returns the zone of the router and the clients, which is the zone of the last node
// that is not a spare.
func (s *Schedule) ClientZone() string { return s.ZoneOf(NodeName(s.Nodes - 1)) }

// IsNonVoting reports whether the node with this name has only read replicas.
func (s *Schedule) IsNonVoting(node string) bool { return slices.Contains(s.NonVoting, node) }

// WholeZone picks a random node and returns all nodes in its zone, including spare nodes. If the
// node has no zone, only that node is returned.
func (d *Drawer) WholeZone() (names []string) {
	s, one := d.Schedule, d.NodeName()
	for i := range s.Nodes + s.Spares {
		if name := NodeName(i); name == one || (s.ZoneOf(one) != "" && s.ZoneOf(name) == s.ZoneOf(one)) {
			names = append(names, name)
		}
	}
	return names
}

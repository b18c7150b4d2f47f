package wire

import "slices"

// ZoneOf returns the zone of a node; "" if it has none, or is not in the table.
func (t *Table) ZoneOf(node string) string {
	for i := range t.Nodes {
		if t.Nodes[i].Name == node {
			return t.Nodes[i].Zone
		}
	}
	return ""
}

// ReplicasInZone returns the voters and read replicas of a shard that are in a zone; none for "".
func (t *Table) ReplicasInZone(shard Shard, zone string) []Member {
	if zone == "" {
		return nil
	}
	return slices.DeleteFunc(slices.Concat(t.Shards[shard], t.ReadReplicas[shard]), func(m Member) bool {
		return t.ZoneOf(m.ID) != zone
	})
}

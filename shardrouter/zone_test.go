package shardrouter

import (
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// TestReadsTakeTurnsInTheOwnZone: n1 leads in another zone. The router's zone has the voter n2 and
// the read replica r1.
func TestReadsTakeTurnsInTheOwnZone(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		reader := &stubReplica{cluster: c, status: wire.NodeStatus{Node: "r1"}}
		c.replicas["r1"], c.shards.zone = reader, "near"
		c.dir.Install(wire.Table{
			Version:      1,
			SlotFunction: "last-byte",
			Slots:        make([]wire.Shard, 256),
			Shards:       map[wire.Shard][]wire.Member{0: membersAt("n0", "n1", "n2")},
			ReadReplicas: map[wire.Shard][]wire.Member{0: membersAt("r1")},
			Nodes: []wire.Node{
				{Name: "n1", Zone: "far"},
				{Name: "n2", Zone: "near"},
				{Name: "r1", Zone: "near", NonVoting: true},
			},
		})
		c.elect(c.n1)
		c.want(c.shards.Write, "n1", "")
		for _, next := range []string{"r1", "n2", "r1", "n2"} {
			c.want(c.shards.Read, next, "")
		}
		reader.fault, c.n2.fault = isDown, isDown
		c.want(c.shards.Read, "r1 n2 n1", "")
		c.want(c.shards.Read, "n1", "")
	})
}

// The router is n0. It has no replica, and knows no leader, as it gets no writes.
func TestNodesWithoutWritesReadAtDifferentReplicas(t *testing.T) {
	for first, nodes := range map[string][]wire.Node{"n1": {{Name: "n0"}}, "n2": {{Name: "a"}, {Name: "n0"}}} {
		withStubs(t, func(t *testing.T, c *stubCluster) {
			c.dir.Install(wire.Table{
				Version:      1,
				SlotFunction: "last-byte",
				Slots:        make([]wire.Shard, 256),
				Shards:       map[wire.Shard][]wire.Member{0: membersAt("n1", "n2")},
				Nodes:        nodes,
			})
			for range 2 {
				c.want(c.shards.Read, first, "")
			}
		})
	}
}

package shardrouter

import (
	"context"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

func tableWith(members []wire.Member) wire.Table {
	return wire.Table{
		Version:      1,
		SlotFunction: "last-byte",
		Slots:        make([]wire.Shard, store.SlotCount),
		Shards:       map[wire.Shard][]wire.Member{0: members},
	}
}

// The only seed is a node of shard 1. It passes on the table, and is asked with pauses for as long
// as no replica of shard 0 gives one.
func TestTableIsFoundThroughAnySeed(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.n1.status.Shard, c.table = 1, tableWith(membersAt("n2"))
		c.elect(c.n2)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c.follower.run(ctx)
		if c.tableCalls < 2 || c.tableCalls > 50 {
			t.Errorf("the seed was asked %d times in a second", c.tableCalls)
		}
		c.want(c.shards.Write, "n2", "")
	})
}

// Shard 1 was split from shard 0, and shard 2 from shard 1.
func TestLateRefusalHidesNoNewerSplit(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		table := tableWith(membersAt("n2"))
		table.Slots['a'], table.Slots['b'] = 1, 2
		c.dir.Install(table)
		c.dir.learnMove(0, kv.Move{Buckets: store.WholeSlots('a', 'b'), To: 1})
		if shard, err := c.dir.Routing().ShardOf([]byte("b")); shard != 2 {
			t.Errorf("the key is routed to shard %d (%v), want 2", shard, err)
		}
	})
}

func TestSeedsReplaceStaleAddresses(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.dir.Install(tableWith([]wire.Member{{ID: "n2", PeerAddress: "old"}}))
		c.elect(c.n2)
		c.want(c.shards.Write, "n2", "")
	})
}

// Before it has read its log, a replica knows only who the members were when it was made. They
// would hide those of the slot table.
func TestMembersOfStartingReplicaDoNotCount(t *testing.T) {
	withStubs(t, func(t *testing.T, c *stubCluster) {
		c.dir.Install(tableWith(membersAt("n2")))
		c.dir.LearnMembers(wire.NodeStatus{Role: "stopped", Members: membersAt("n1")})
		c.want(c.shards.Read, "n2", "")
		c.dir.LearnMembers(wire.NodeStatus{Role: "follower", Members: membersAt("n1")})
		c.want(c.shards.Read, "n1", "")
	})
}

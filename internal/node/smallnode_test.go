package node_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// withQuotas starts a cluster of nodes with these memory quotas, in MiB.
func withQuotas(t *testing.T, shards uint32, quotas ...uint64) (*cluster, *client.Client) {
	options := inMemory(len(quotas), node.Config{ShardCount: shards})
	options.Change = func(i int, cfg *node.Config) { cfg.MemoryQuota = quotas[i] << 20 }
	c := newCluster(t, options)
	return c, c.Connect(client.Config{})
}

// fill writes so many KiB to keys with one last byte, slowly enough for the cluster to react.
func (c *cluster) fill(kv *client.Client, last byte, kibibytes int) {
	c.t.Helper()
	const each = 32
	for i := range kibibytes / each {
		_, err := kv.Put(c.t.Context(), fmt.Sprintf("%d-%c", i, last), make([]byte, each<<10))
		c.must(err)
		time.Sleep(500 * time.Millisecond)
	}
}

func (c *cluster) bytesOn(i int) (sum uint64) {
	for _, r := range c.Nodes[i].Replicas().All() {
		sum += r.Controller().View().DataBytes()
	}
	return sum
}

// TestSmallNodeStopsNoWrites: it used to get as many replicas as the others, and its shard then
// answered 507 while these were almost empty.
func TestSmallNodeStopsNoWrites(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, kv := withQuotas(t, 4, 16, 16, 16, 1)
		if has := c.Nodes[3].Member().FirstReplicas(); len(has) > 0 {
			t.Errorf("the small node begins with %+v", has)
		}
		for last := range byte(4) {
			c.fill(kv, 'a'+last, 320)
		}
		plan, err := kv.Plan(t.Context())
		c.must(err)
		if small := plan.Nodes[3]; small.Replicas > 0 || small.CapacityBytes != 1<<20 {
			t.Errorf("the small node: %+v", small)
		}
	})
}

func TestGrowingShardLeavesASmallNode(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, kv := withQuotas(t, 3, 2, 2, 2, 1)
		shard := c.Nodes[3].Member().FirstReplicas()[0].Shard
		c.fill(kv, 'c'+byte(shard), 1280) // 'c' % 3 is 0
		c.Nodes[3].Await("given the shard away", func() bool { return c.bytesOn(3) < 1<<19 })
		table, err := kv.Table(t.Context())
		c.must(err)
		members := table.Shards[shard]
		if len(members) != 3 || slices.ContainsFunc(members, func(m wire.Member) bool { return m.ID == "n4" }) {
			t.Errorf("the shard is on %+v", members)
		}
	})
}

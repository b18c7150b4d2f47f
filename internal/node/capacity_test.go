package node

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func TestCapacityFollowsMemoryAndDisk(t *testing.T) {
	var free uint64
	c := &capacity{quota: 1000, fixed: 500, directory: memdir.New(t), freeSpace: func(string) (uint64, bool) { return free, true }}
	for _, step := range []struct {
		name            string
		free, own, want uint64
	}{
		{"a large disk", 1 << 30, 0, 1000},
		{"a small disk", 3000, 0, 500},
		{"the node's own files take most of it", 1000, 2000, 500},
		{"another program writes a little", 700, 2000, 500},
		{"another program fills it", 0, 2000, 300},
		{"it is too small for any data", 100, 0, 1},
		{"it is enlarged", 1 << 30, 0, 1000},
	} {
		if err := os.WriteFile(filepath.Join(c.directory, "own"), make([]byte, step.own), 0o600); err != nil {
			t.Fatal(err)
		}
		free = step.free
		if c.update(); c.bytes() != step.want {
			t.Errorf("%s: capacity %d, want %d", step.name, c.bytes(), step.want)
		}
	}
}

func TestCapacityIsLimitedByTheRealDisk(t *testing.T) {
	const quota = 1 << 60
	c := newCapacity(Config{MemoryQuota: quota, DataDir: filepath.Join(memdir.New(t), "not", "made")})
	if c.bytes() >= quota || c.bytes() < 1<<20 {
		t.Errorf("capacity %d", c.bytes())
	}
}

// withQuotas starts a cluster of nodes with these memory quotas, in MiB.
func withQuotas(t *testing.T, shards uint32, quotas ...uint64) (*virtualCluster, *client.Client) {
	var hosts []string
	for i := range quotas {
		hosts = append(hosts, fmt.Sprint("10.0.0.", i+1))
	}
	c := newChangedCluster(t, Security{Insecure: true}, hosts, func(host string, cfg *Config) {
		cfg.ShardCount, cfg.MemoryQuota = shards, quotas[slices.Index(hosts, host)]<<20
	})
	return c, c.connect(client.Config{})
}

// fill writes so many KiB to keys with one last byte, slowly enough for the cluster to react.
func (c *virtualCluster) fill(kv *client.Client, last byte, kibibytes int) {
	c.t.Helper()
	const each = 32
	for i := range kibibytes / each {
		_, err := kv.Put(c.t.Context(), fmt.Sprintf("%d-%c", i, last), make([]byte, each<<10))
		c.must(err)
		time.Sleep(500 * time.Millisecond)
	}
}

func (c *virtualCluster) bytesOn(i int) (sum uint64) {
	for _, r := range c.nodes[i].replicas.All() {
		sum += r.Controller().View().DataBytes()
	}
	return sum
}

// TestSmallNodeStopsNoWrites: it used to get as many replicas as the others, and its shard then
// answered 507 while these were almost empty.
func TestSmallNodeStopsNoWrites(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, kv := withQuotas(t, 4, 16, 16, 16, 1)
		if has := c.nodes[3].member.FirstReplicas(); len(has) > 0 {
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
		shard := c.nodes[3].member.FirstReplicas()[0].Shard
		c.fill(kv, 'c'+byte(shard), 1280) // 'c' % 3 is 0
		c.waitUntil(3, "given the shard away", func() bool { return c.bytesOn(3) < 1<<19 })
		table, err := kv.Table(t.Context())
		c.must(err)
		if members := table.Shards[shard]; len(members) != 3 || slices.ContainsFunc(members, func(m wire.Member) bool { return m.ID == "n4" }) {
			t.Errorf("the shard is on %+v", members)
		}
	})
}

package node_test

import (
	"fmt"
	"github.com/kvorum/kvorum/internal/node"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/diagnosis"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func (c *cluster) shardCount() int {
	return len(c.Nodes[0].Router().Directory().Routing().Shards())
}

// hasFinding reports whether 'kvorum cluster status' would print a text.
func (c *cluster) hasFinding(kv *client.Client, text string) bool {
	status, err := kv.ClusterStatus(c.t.Context())
	c.must(err)
	plan, err := kv.Plan(c.t.Context())
	c.must(err)
	return slices.ContainsFunc(diagnosis.Findings(status, plan), func(f diagnosis.Finding) bool {
		return strings.Contains(f.Text, text)
	})
}

func TestLargeShardIsSplitUnlessThatIsTurnedOff(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(4, node.Config{ShardCount: 1, Splits: node.SplitLimits{Bytes: 90 << 10}}))
		kv := c.Connect(client.Config{})
		_, err := kv.ChangeSettings(t.Context(), wire.SettingsChange{AutoSplit: new(false)})
		c.must(err)
		for i := range 100 {
			_, err := kv.Put(t.Context(), fmt.Sprint("key", i), make([]byte, 1<<10))
			c.must(err)
		}
		if c.Nodes[0].KeepsRunning(5 * time.Second); c.shardCount() != 1 {
			t.Fatalf("%d shards while it is off", c.shardCount())
		}
		_, err = kv.ChangeSettings(t.Context(), wire.SettingsChange{AutoSplit: new(true)})
		c.must(err)
		c.Nodes[0].Await("split", func() bool { return c.shardCount() == 2 })
		if !c.hasFinding(kv, "node n4 has room for a half") {
			t.Error("the status does not say why")
		}
		c.Nodes[3].Await("got a half", func() bool { return c.bytesOn(3) > 0 })
	})
}

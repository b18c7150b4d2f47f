package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/diagnosis"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

func newSplittingCluster(t *testing.T, limits SplitLimits, hosts ...string) (*virtualCluster, *client.Client) {
	c := newChangedCluster(t, Security{Insecure: true}, hosts, func(_ string, cfg *Config) { cfg.ShardCount, cfg.Splits = 1, limits })
	return c, c.connect(client.Config{})
}

func (c *virtualCluster) shardCount() int {
	return len(c.nodes[0].router.Directory().Routing().Shards())
}

// hasFinding reports whether 'kvorum cluster status' would print a text.
func (c *virtualCluster) hasFinding(kv *client.Client, text string) bool {
	status, err := kv.ClusterStatus(c.t.Context())
	c.must(err)
	plan, err := kv.Plan(c.t.Context())
	c.must(err)
	return slices.ContainsFunc(diagnosis.Findings(status, plan), func(f diagnosis.Finding) bool { return strings.Contains(f.Text, text) })
}

func TestLargeShardIsSplitUnlessThatIsTurnedOff(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, kv := newSplittingCluster(t, SplitLimits{Bytes: 90 << 10}, "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4")
		_, err := kv.ChangeSettings(t.Context(), wire.SettingsChange{AutoSplit: new(false)})
		c.must(err)
		for i := range 100 {
			_, err := kv.Put(t.Context(), fmt.Sprint("key", i), make([]byte, 1<<10))
			c.must(err)
		}
		if c.keepsRunning(0, 5*time.Second); c.shardCount() != 1 {
			t.Fatalf("%d shards while it is off", c.shardCount())
		}
		_, err = kv.ChangeSettings(t.Context(), wire.SettingsChange{AutoSplit: new(true)})
		c.must(err)
		c.waitUntil(0, "split", func() bool { return c.shardCount() == 2 })
		if !c.hasFinding(kv, "node n4 has room for a half") {
			t.Error("the status does not say why")
		}
		c.waitUntil(3, "got a half", func() bool { return c.bytesOn(3) > 0 })
	})
}

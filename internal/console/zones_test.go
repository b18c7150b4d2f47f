//go:build integration

package console_test

import (
	"testing"

	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/browsertest"
)

func TestConsoleShowsZonesAndWhatTheClusterSurvives(t *testing.T) {
	t.Parallel()
	b := browsertest.Start(t)
	c := startCluster(t, node.Config{ShardCount: 2, Zone: "a"})
	c.Add().Start()
	c.Config.Zone = "b"
	c.Add().Start()
	c.Config.Zone, c.Config.NonVoting = "far", true
	c.Add().Start()
	b.Open(c.url + "/console")
	b.WaitText("Survives the loss of any 1 node, but not that of zone a.")
	b.WaitText("The loss of zone a would stop shards 0, 1: add a voting node in a third zone.")
	b.WaitTextIn(".zone:last-child", "Zone far")
	b.WaitTextIn(".zone:last-child .read-replica:last-child", "1")
	b.Viewport(1280, 1125)
	b.Screenshot("console-zones")
}

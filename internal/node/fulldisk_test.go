package node_test

import (
	"context"
	"github.com/kvorum/kvorum/internal/node"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// newClusterWithFullDisk has three nodes. The disk of the last one is full for good. It returns a
// client of the healthy nodes and one of the last.
func newClusterWithFullDisk(t *testing.T) (c *cluster, healthy, full *client.Client) {
	c = newCluster(t, inMemory(3, node.Config{}))
	for _, i := range []int{0, 1, 0} { // until the last node takes the slot table from its own replica
		c.restart(i, node.Security{})
	}
	c.Nodes[2].Await("got its replicas", func() bool {
		all := c.Nodes[2].Replicas().All()
		return len(all) == 2 && all[0].Controller().HasCaughtUp() && all[1].Controller().HasCaughtUp()
	})
	// This directory keeps the probes of the disk from succeeding.
	c.must(os.MkdirAll(filepath.Join(c.Config.DataDir, "n3", "reserve.tmp", "in the way"), 0o700))
	_ = c.Nodes[2].Disk().Watch(func() error { return syscall.ENOSPC })
	c.Nodes[2].Await("given up leading", func() bool { return c.awaitLeader(0) != 2 && c.awaitLeader(1) != 2 })
	return c, c.Connect(client.Config{}, c.Nodes[:2]...), c.Connect(client.Config{}, c.Nodes[2])
}

// The client gives up sooner than the router waits for one replica.
func TestNodeWithFullDiskAnswersReadsAtOnce(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, healthy, full := newClusterWithFullDisk(t)
		_, err := healthy.Put(t.Context(), "a", []byte("new"))
		c.must(err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if entry, err := full.Get(ctx, "a"); err != nil || string(entry.Value) != "new" {
			t.Errorf("read %+v, %v", entry, err)
		}
	})
}

func TestNodeWithFullDiskFollowsTheSlotTable(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c, healthy, full := newClusterWithFullDisk(t)
		version := func(kv *client.Client) uint64 {
			table, err := kv.Table(t.Context())
			c.must(err)
			return table.Version
		}
		before := max(version(healthy), version(full))
		_, err := healthy.SplitShard(t.Context(), 1)
		c.must(err)
		c.Nodes[2].Await("got a newer table", func() bool { return version(full) > before })
	})
}

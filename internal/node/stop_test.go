package node_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// A node without a replica of a shard forwards writes to the old leader until one is refused. The
// node that stops has no clients of its own to wait for, as behind a load balancer.
func TestGracefulStopFailsNoForwardedWrite(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(4, node.Config{}))
		c.Nodes[0].Await("given a replica to the fourth node", c.isBalanced)
		forwarder := slices.IndexFunc(c.Nodes, func(n *testcluster.Node) bool { return n.Replicas().Get(0) == nil })
		c.Links.SlowDown(c.Nodes[forwarder].Host)
		leader := c.awaitLeader(0)

		stopWriters := c.startWriters(c.Nodes[forwarder])
		defer stopWriters()
		c.must(c.Nodes[leader].Close(t.Context()))
	})
}

// awaitLeader returns the number of the node that leads a shard.
func (c *cluster) awaitLeader(shard wire.Shard) (leader int) {
	c.t.Helper()
	c.Nodes[0].Await("seen a leader", func() bool {
		leader = slices.IndexFunc(c.Nodes, func(n *testcluster.Node) bool {
			r := n.Replicas().Get(shard)
			return r != nil && r.Controller().Leading()
		})
		return leader >= 0
	})
	return leader
}

// startWriters writes to both shards through one node, and repeats nothing. Each error fails the
// test.
func (c *cluster) startWriters(n *testcluster.Node) (stop func()) {
	var stopped atomic.Bool
	var writers sync.WaitGroup
	for i := range 4 {
		kv, err := client.New(client.Config{
			Endpoints: []string{"http://" + n.APIAddress()},
			Dial:      c.Dial,
			Retry:     client.RetryPolicy{MaxAttempts: 1},
		})
		c.must(err)
		writers.Go(func() {
			defer kv.Close()
			for next := time.Tick(10 * time.Millisecond); !stopped.Load(); <-next {
				if _, _, err := kv.Increment(c.t.Context(), fmt.Sprint("count", i), 1); err != nil {
					c.t.Error(err)
				}
			}
		})
	}
	return func() {
		stopped.Store(true)
		writers.Wait()
	}
}

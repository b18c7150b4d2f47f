package node

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// A node without a replica of a shard forwards writes to the old leader until one is refused. The
// node that stops has no clients of its own to wait for, as behind a load balancer.
func TestGracefulStopFailsNoForwardedWrite(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newVirtualCluster(t, Security{}, "127.0.0.1", "127.0.0.2", "127.0.0.3", "127.0.0.4")
		c.waitUntil(0, "given a replica to the fourth node", c.isBalanced)
		forwarder := slices.IndexFunc(c.nodes, func(n *Node) bool { return n.replicas.Get(0) == nil })
		c.links.slow.Store(c.hosts[forwarder])
		leader := c.awaitLeader(0)

		stopWriters := c.startWriters(c.hosts[forwarder])
		defer stopWriters()
		c.must(c.nodes[leader].Close(t.Context()))
	})
}

// awaitLeader returns the number of the node that leads a shard.
func (c *virtualCluster) awaitLeader(shard wire.Shard) (leader int) {
	c.t.Helper()
	c.waitUntil(0, "seen a leader", func() bool {
		leader = slices.IndexFunc(c.nodes, func(n *Node) bool {
			r := n.replicas.Get(shard)
			return r != nil && r.Controller().Leading()
		})
		return leader >= 0
	})
	return leader
}

// startWriters writes to both shards through one node, and repeats nothing. Each error fails the
// test.
func (c *virtualCluster) startWriters(host string) (stop func()) {
	var stopped atomic.Bool
	var writers sync.WaitGroup
	for i := range 4 {
		kv, err := client.New(client.Config{Endpoints: []string{"http://" + host + ":8080"}, Dial: c.network.Dial, Retry: client.RetryPolicy{MaxAttempts: 1}})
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

package node_test

import (
	"github.com/kvorum/kvorum/internal/node"
	"testing"
	"time"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// leaders are the replicas that lead, by the name of their node.
func (c *cluster) leaders() map[string]int {
	leaders := map[string]int{}
	for _, n := range c.Nodes {
		for _, r := range n.Replicas().All() {
			if r.Controller().Leading() {
				leaders[n.Name()]++
			}
		}
	}
	return leaders
}

// TestIdleLeadersLeaveAStalledDisk: when a write of one replica hangs, the node gives up the
// leadership of all its shards. Those without writes would otherwise notice nothing, and the next
// write to each would wait in vain.
func TestIdleLeadersLeaveAStalledDisk(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(3, node.Config{}))
		next := time.Tick(10 * time.Millisecond)
		stalled := c.Node("n1")
		for deadline := time.Now().Add(time.Minute); c.leaders()["n1"] < 2; <-next {
			for _, name := range []string{"n2", "n3"} {
				for _, r := range c.Node(name).Replicas().All() {
					if r.Controller().Leading() {
						_ = r.Controller().TransferLeadership(t.Context(), "n1") // tried again
					}
				}
			}
			if time.Now().After(deadline) {
				t.Fatalf("n1 does not lead both shards: %v", c.leaders())
			}
		}
		release, ended := make(chan struct{}), make(chan error, 1)
		go func() {
			ended <- stalled.Disk().Watch(func() error {
				<-release
				return nil
			})
		}()
		for deadline := time.Now().Add(time.Minute); c.leaders()["n2"]+c.leaders()["n3"] < 2; <-next {
			if time.Now().After(deadline) {
				t.Errorf("nobody took over from the node with the stalled disk: %v", c.leaders())
				break
			}
		}
		close(release)
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

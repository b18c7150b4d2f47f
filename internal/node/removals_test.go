package node_test

import (
	"errors"
	"github.com/kvorum/kvorum/internal/node"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// Of four nodes only one can leave. Each request goes to another node.
func TestOnlyOneOfTwoRemovalsAtOnceBegins(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(4, node.Config{}))
		c.Nodes[0].Await("given a replica to the fourth node", c.isBalanced)
		time.Sleep(5 * time.Second) // all learn the slot table
		errs := make(chan error)
		for _, i := range []int{2, 3} {
			kv := c.Connect(client.Config{}, c.Nodes[i])
			go func() {
				_, err := kv.DrainNode(t.Context(), c.Nodes[i].Name(), false)
				errs <- err
			}()
		}
		if first, second := <-errs, <-errs; first != nil || !errors.Is(second, client.ErrConflict) {
			t.Fatalf("the drains say %v and %v", first, second)
		}
		c.Nodes[0].Await("drained one node", func() bool {
			return len(c.Nodes[2].Replicas().All()) == 0 || len(c.Nodes[3].Replicas().All()) == 0
		})
	})
}

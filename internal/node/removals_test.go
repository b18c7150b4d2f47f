package node

import (
	"errors"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// Of four nodes only one can leave. Each request goes to another node.
func TestOnlyOneOfTwoRemovalsAtOnceBegins(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newVirtualCluster(t, Security{Insecure: true}, append(threeMachines, "192.0.2.4")...)
		c.waitUntil(0, "given a replica to the fourth node", c.isBalanced)
		time.Sleep(5 * time.Second) // all learn the slot table
		errs := make(chan error)
		for _, i := range []int{2, 3} {
			kv := c.connect(client.Config{}, c.hosts[i])
			go func() {
				_, err := kv.DrainNode(t.Context(), c.nodes[i].Name(), false)
				errs <- err
			}()
		}
		if first, second := <-errs, <-errs; first != nil || !errors.Is(second, client.ErrConflict) {
			t.Fatalf("the drains say %v and %v", first, second)
		}
		c.waitUntil(0, "drained one node", func() bool { return len(c.nodes[2].replicas.All()) == 0 || len(c.nodes[3].replicas.All()) == 0 })
	})
}

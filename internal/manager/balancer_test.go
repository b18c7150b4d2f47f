package manager

import (
	"testing"
	"time"
)

// Two of four voters have just been started, and a third one is drained.
func TestVoterStaysUntilOthersAreReady(t *testing.T) {
	c := newFakeCluster("a", "b", "c", "d")
	c.routing.Table.Nodes[3].Draining = true
	b := balancer{dir: c, shards: c, observer: &observer{dir: c}, timeout: time.Hour, log: discardLog()}
	c.nodes["c"].status.Ready = false
	for _, isReady := range []bool{false, true} {
		c.nodes["b"].status.Ready = isReady
		b.reconcile(t.Context(), b.observer.observe(t.Context()))
		if isRemoved := len(c.leader.changes) > 0; isRemoved != isReady {
			t.Fatalf("b is ready: %t; changes: %+v", isReady, c.leader.changes)
		}
	}
}

package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/node"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/internal/testkit/testcluster"
)

// TestFirstNodeThatLostItsDiskJoinsAgain: the first node has only itself in --join. It loses its
// disk, and the others do not reach it for a long time. It must not grant a lock that is held.
func TestFirstNodeThatLostItsDiskJoinsAgain(t *testing.T) {
	memnet.Test(t, testFirstNodeThatLostItsDiskJoinsAgain)
}

func testFirstNodeThatLostItsDiskJoinsAgain(t *testing.T) {
	c := newCluster(t, inMemory(1, node.Config{}))
	c.replicasOn("n1", 2)
	c.Add().Start()
	c.Add().Start()
	c.eventually("the others to be able to go on without n1", func(plan wire.PlacementPlan) bool {
		return len(plan.Nodes) == 3 && plan.Nodes[0].MayNotStop == ""
	})
	if _, err := c.client.Put(t.Context(), "lock", []byte("first")); err != nil {
		t.Fatal(err)
	}
	c.awaitStoredTable()
	c.Node("n1").Wipe()
	c.Node("n2").Stop()
	c.Node("n3").Stop()
	c.Node("n1").Start()
	c.use("n1")
	_, err := c.client.Put(t.Context(), "lock", []byte("second"))
	if !errors.Is(err, client.ErrNotApplied) || !strings.Contains(err.Error(), "kvorum cluster init") {
		t.Fatalf("a write at the wiped node: %v", err)
	}
	c.Node("n2").Start()
	c.Node("n3").Start()
	c.replicasOn("n1", 2)
	if item, err := c.client.Get(t.Context(), "lock"); err != nil || string(item.Value) != "first" {
		t.Errorf("the first node has %q, %v", item.Value, err)
	}
}

// TestReplicatedNodeLetsAnotherOneStop does what Kubernetes does: it stops the next node as soon as
// the check passes at one that has lost its disk.
func TestReplicatedNodeLetsAnotherOneStop(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(3, node.Config{}))
		c.replicasOn("n3", 2)
		c.replicasOn("n3", 2)
		c.awaitStoredTable()
		c.Node("n3").Wipe()
		c.Node("n3").Start()
		c.use("n3")
		node.WaitUntil(t, "the check to pass", func() bool { return c.client.Health(t.Context(), "replicated") == nil })
		c.Node("n2").Stop()
		for _, key := range []string{"a", "b"} {
			if _, err := c.client.Put(t.Context(), key, nil); err != nil {
				t.Error(err)
			}
		}
	})
}

// TestAddressInJoinIsRegistered: a node that began alone on one address gets another one, which the
// others have in --join. They must learn it, though the cluster was created with the first.
func TestAddressInJoinIsRegistered(t *testing.T) {
	t.Parallel()
	c := newCluster(t, testcluster.Options{Nodes: 0})
	n := c.Add()
	n.Start()
	n.Stop()
	n.NewPorts()
	_, port, _ := strings.Cut(n.Config.PeerListen, ":")
	n.Config.Join = []string{"localhost:" + port, "127.0.0.1:1"}
	n.Start()
	c.use("n1")
	c.eventually("the new address in the slot table", func(wire.PlacementPlan) bool {
		table, err := c.client.Table(t.Context())
		return err == nil && len(table.Nodes) == 1 && table.Nodes[0].PeerAddress == "localhost:"+port
	})
}

// TestNoReplicaIsPreparedWithoutMembers: a replica that has just started does not know the members
// of its shard. A new shard that was prepared without them could never be opened, and would end the
// node at each start.
func TestNoReplicaIsPreparedWithoutMembers(t *testing.T) {
	c := newCluster(t, testcluster.Options{Nodes: 3})
	c.replicasOn("n1", 2)
	for _, name := range []string{"n1", "n2", "n3"} {
		c.Node(name).Stop()
	}
	c.Node("n1").Start() // alone, so its shards have no leader
	n := c.Node("n1")
	for !n.HasJoined() {
		runtime.Gosched()
	}
	parent := wire.Shard(1)
	id, err := n.AddReplica(wire.NewReplica{Shard: 2, Parent: &parent})
	if err == nil || !strings.Contains(err.Error(), "not caught up") {
		t.Errorf("prepared replica %q, %v", id, err)
	}
	if _, has := n.Member().Replica(2); has {
		t.Error("the record has it")
	}
}

// TestCopyOfRunningNodeIsRefused: two processes with the same data would vote twice.
func TestCopyOfRunningNodeIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(1, node.Config{}))
		c.replicasOn("n1", 2)
		n := c.Node("n1")
		n.Stop()
		copied := c.Add()
		copied.Config.Node, copied.Config.Join = "n1", nil
		c.must(os.CopyFS(copied.Config.DataDir, os.DirFS(n.Config.DataDir)))
		n.NewPorts()
		n.Config.Join = []string{n.Config.PeerListen}
		n.Start()
		c.use("n1")
		c.eventually("the new address in the slot table", func(wire.PlacementPlan) bool {
			table, err := c.client.Table(t.Context())
			return err == nil && len(table.Nodes) == 1 && table.Nodes[0].PeerAddress == n.PeerAddress()
		})
		node.WaitUntil(t, "the address in the record, which the copy gets", func() bool {
			stored := n.Member().Table()
			return stored != nil && len(stored.Nodes) == 1 && stored.Nodes[0].PeerAddress == n.PeerAddress()
		})
		record, err := os.ReadFile(filepath.Join(n.Config.DataDir, "node.json"))
		c.must(err)
		c.must(os.WriteFile(filepath.Join(copied.Config.DataDir, "node.json"), record, 0o600))
		copied.Start()
		if err := copied.Wait(t.Context()); err == nil ||
			!strings.Contains(err.Error(), "this data directory is a copy") {
			t.Errorf("the copy ended with %v", err)
		}
	})
}

// TestPlanCountsShardsWithoutLeader: a node whose shards have no leader at the moment still has
// their replicas. Otherwise a drain would seem to have ended.
func TestPlanCountsShardsWithoutLeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(3, node.Config{}))
		c.replicasOn("n1", 2)
		c.Node("n2").Stop()
		c.Node("n3").Stop()
		c.eventually("a plan without leaders that has all replicas", func(plan wire.PlacementPlan) bool {
			return len(plan.Shards) == 2 && len(plan.Blocked) >= 2 && len(plan.Nodes) == 3 &&
				plan.Nodes[0].Leads == 0 && plan.Nodes[0].Replicas == 2 && plan.Nodes[1].Replicas == 2
		})
	})
}

// TestReplicaIsNotDeletedWithoutMajority: a replica that has no leader can't know whether it was
// removed from its shard. Its data may be the last copy.
func TestReplicaIsNotDeletedWithoutMajority(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newCluster(t, inMemory(3, node.Config{}))
		c.replicasOn("n1", 2)
		c.Node("n2").Stop()
		c.Node("n3").Stop()
		n := c.Node("n1")
		for _, made := range n.Member().Replicas() {
			node.WaitUntil(t, "the loss of the leader", func() bool {
				return !n.Replicas().Get(made.Shard).Controller().IsMember()
			})
			if n.WasRemoved(t.Context(), made) {
				t.Errorf("the replica of shard %d counts as removed", made.Shard)
			}
		}
	})
}

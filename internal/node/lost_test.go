package node

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client"
	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/internal/testkit/memdir"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// TestFirstNodeThatLostItsDiskJoinsAgain: the first node has only itself in --join. It loses its
// disk, and the others do not reach it for a long time. It must not grant a lock that is held.
func TestFirstNodeThatLostItsDiskJoinsAgain(t *testing.T) {
	memnet.Test(t, testFirstNodeThatLostItsDiskJoinsAgain)
}

func testFirstNodeThatLostItsDiskJoinsAgain(t *testing.T) {
	c := newClusterInMemory(t, 1, 0)
	c.start("n2")
	c.start("n3")
	c.eventually("the others to be able to go on without n1", func(plan wire.PlacementPlan) bool {
		return len(plan.Nodes) == 3 && plan.Nodes[0].MayNotStop == ""
	})
	if _, err := c.client.Put(t.Context(), "lock", []byte("first")); err != nil {
		t.Fatal(err)
	}
	c.awaitStoredTable()
	start1, start2, start3 := c.stopAndKeepPorts("n1"), c.stopAndKeepPorts("n2"), c.stopAndKeepPorts("n3")
	if err := os.RemoveAll(filepath.Join(c.directory, "n1")); err != nil {
		t.Fatal(err)
	}
	start1()
	c.connect("n1")
	if _, err := c.client.Put(t.Context(), "lock", []byte("second")); !errors.Is(err, client.ErrNotApplied) || !strings.Contains(err.Error(), "kvorum cluster init") {
		t.Fatalf("a write at the wiped node: %v", err)
	}
	start2()
	start3()
	c.replicasOn("n1", 2)
	if item, err := c.client.Get(t.Context(), "lock"); err != nil || string(item.Value) != "first" {
		t.Errorf("the first node has %q, %v", item.Value, err)
	}
}

// TestReplicatedNodeLetsAnotherOneStop does what Kubernetes does: it stops the next node as soon as
// the check passes at one that has lost its disk.
func TestReplicatedNodeLetsAnotherOneStop(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newClusterInMemory(t, 3, 0)
		c.replicasOn("n3", 2)
		c.awaitStoredTable()
		start := c.stopAndKeepPorts("n3")
		if err := os.RemoveAll(filepath.Join(c.directory, "n3")); err != nil {
			t.Fatal(err)
		}
		start()
		c.connect("n3")
		waitUntil(t, "the check to pass", func() bool { return c.client.Health(t.Context(), "replicated") == nil })
		c.stop("n2")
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
	c := newGrowingCluster(t, 0)
	c.start("n1")
	c.stop("n1")
	l, err := listenTwoOn(t.Context(), sockets{})
	if err != nil {
		t.Fatal(err)
	}
	_, port, _ := strings.Cut(l.peers.Addr().String(), ":")
	c.join = []string{"localhost:" + port, "127.0.0.1:1"}
	c.startOn("n1", l)
	c.connect("n1")
	c.eventually("the new address in the slot table", func(wire.PlacementPlan) bool {
		table, err := c.client.Table(t.Context())
		return err == nil && len(table.Nodes) == 1 && table.Nodes[0].PeerAddress == "localhost:"+port
	})
}

// TestNoReplicaIsPreparedWithoutMembers: a replica that has just started does not know the members
// of its shard. A new shard that was prepared without them could never be opened, and would end the
// node at each start.
func TestNoReplicaIsPreparedWithoutMembers(t *testing.T) {
	c := newGrowingCluster(t, 3)
	c.replicasOn("n1", 2)
	for _, name := range []string{"n1", "n2", "n3"} {
		c.stop(name)
	}
	c.start("n1") // alone, so its shards have no leader
	n := c.nodes["n1"]
	for !n.host.hasJoined.Load() {
		runtime.Gosched()
	}
	parent := wire.Shard(1)
	if id, err := n.host.addReplica(wire.NewReplica{Shard: 2, Parent: &parent}); err == nil || !strings.Contains(err.Error(), "not caught up") {
		t.Errorf("prepared replica %q, %v", id, err)
	}
	if _, has := n.member.Replica(2); has {
		t.Error("the record has it")
	}
}

// TestLostDirectoryOfSplitShardIsNoticed: once a replica of a new shard has had a snapshot, it
// can't be made again from its parent. So the node must refuse to start without its directory, and
// not wait for ever.
func TestLostDirectoryOfSplitShardIsNoticed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := openAloneOn(t, new(memnet.Network), nil)
		if err := n.host.makeSplitReplica(n.replicas.Get(0).Controller(), partOf(t, "a", 7)); err != nil {
			t.Fatal(err)
		}
		waitUntil(t, "the first snapshot", func() bool {
			made, _ := n.member.Replica(7)
			return made.Independent
		})
		made, _ := n.member.Replica(7)
		if err := n.replicas.Get(7).Controller().Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.replicas.Remove(n.replicas.Get(7))
		if err := os.RemoveAll(n.host.dirs.path(7)); err != nil {
			t.Fatal(err)
		}
		if err := n.host.reopenReplicas(); err == nil || !strings.Contains(err.Error(), "shard-7 is gone") {
			t.Errorf("opened without its directory: %v", err)
		}
		// before the first snapshot it waits for its parent
		waits := membership.Replica{Shard: 8, ID: "a", Parent: made.Parent}
		if err := n.member.SetMade(waits); err != nil {
			t.Fatal(err)
		}
		if err := n.member.SetRemoved(7, "a"); err != nil {
			t.Fatal(err)
		}
		if err := n.host.reopenReplicas(); err != nil || n.replicas.Get(8) != nil {
			t.Errorf("a replica without a snapshot: %v", err)
		}
	})
}

// TestCopyOfRunningNodeIsRefused: two processes with the same data would vote twice.
func TestCopyOfRunningNodeIsRefused(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newMemoryCluster(t, 1)
		c.replicasOn("n1", 2)
		c.stop("n1")
		directory := memdir.New(t)
		if err := os.CopyFS(directory, os.DirFS(filepath.Join(c.directory, "n1"))); err != nil {
			t.Fatal(err)
		}
		l, err := listenTwoOn(t.Context(), c.network)
		if err != nil {
			t.Fatal(err)
		}
		c.join = []string{l.peers.Addr().String()}
		c.startOn("n1", l)
		c.connect("n1")
		c.eventually("the new address in the slot table", func(wire.PlacementPlan) bool {
			table, err := c.client.Table(t.Context())
			return err == nil && len(table.Nodes) == 1 && table.Nodes[0].PeerAddress == c.join[0]
		})
		waitUntil(t, "the address in the record, which the copy gets", func() bool {
			copied := c.nodes["n1"].member.Table()
			return copied != nil && len(copied.Nodes) == 1 && copied.Nodes[0].PeerAddress == c.join[0]
		})
		record, err := os.ReadFile(filepath.Join(c.directory, "n1", "node.json"))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(directory, "node.json"), record, 0o600); err != nil {
			t.Fatal(err)
		}
		other, err := listenTwoOn(t.Context(), c.network)
		if err != nil {
			t.Fatal(err)
		}
		n, err := open(Config{Cluster: "grow", Node: "n1", ShardCount: 2, DataDir: directory, MemoryQuota: 64 << 20, Tuning: devTuning(), dial: c.network.Dial}, other.api, other.peers)
		if err != nil {
			t.Fatal(err)
		}
		defer n.closeNow(t.Context())
		if err := n.Wait(t.Context()); err == nil || !strings.Contains(err.Error(), "this data directory is a copy") {
			t.Errorf("the copy ended with %v", err)
		}
	})
}

// TestDataDirectoryHasOneProcess: also that of a node without replicas, which has no log to lock.
func TestDataDirectoryHasOneProcess(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := openAloneOn(t, new(memnet.Network), nil)
		l, err := listenTwoOn(t.Context(), new(memnet.Network))
		if err != nil {
			t.Fatal(err)
		}
		made, _ := n.member.Replica(0)
		if err := n.host.drop(t.Context(), made); err != nil {
			t.Fatal(err)
		}
		if second, err := open(n.cfg, l.api, l.peers); err == nil || !strings.Contains(err.Error(), "in use by another process") {
			t.Errorf("opened twice: %v, %v", second != nil, err)
		}
	})
}

// TestPlanCountsShardsWithoutLeader: a node whose shards have no leader at the moment still has
// their replicas. Otherwise a drain would seem to have ended.
func TestPlanCountsShardsWithoutLeader(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		c := newMemoryCluster(t, 3)
		c.replicasOn("n1", 2)
		c.stop("n2")
		c.stop("n3")
		c.eventually("a plan without leaders that has all replicas", func(plan wire.PlacementPlan) bool {
			return len(plan.Shards) == 2 && len(plan.Blocked) >= 2 && len(plan.Nodes) == 3 && plan.Nodes[0].Leads == 0 && plan.Nodes[0].Replicas == 2 && plan.Nodes[1].Replicas == 2
		})
	})
}

// TestReplicaThatAnEarlierParentPreparedIsReplaced: the node left the old shard, and came back to
// it, between the plan of a split and the split.
func TestReplicaThatAnEarlierParentPreparedIsReplaced(t *testing.T) {
	n, parent := openAlone(t), wire.Shard(0)
	if err := n.member.SetMade(membership.Replica{Shard: 7, ID: "a~earlier", Parent: &parent}); err != nil {
		t.Fatal(err)
	}
	if err := n.host.makeSplitReplica(n.replicas.Get(0).Controller(), partOf(t, "a", 7)); err != nil {
		t.Fatal(err)
	}
	if made, _ := n.member.Replica(7); made.ID != "a" {
		t.Errorf("the node has replica %q", made.ID)
	}
	// The node may have asked about the earlier one before, and get the answer only now.
	if err := n.host.drop(t.Context(), membership.Replica{Shard: 7, ID: "a~earlier"}); err != nil || n.replicas.Get(7) == nil {
		t.Errorf("the new replica was closed in place of the earlier one: %v", err)
	}
}

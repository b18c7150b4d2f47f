package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/internal/testkit/memnet"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// partOf is what a shard whose only voter is this replica hands to a new shard.
func partOf(t *testing.T, replica string, newShard wire.Shard) *store.SplitSnapshot {
	t.Helper()
	m := store.New()
	m.Configure(1, 1, []string{replica}, nil)
	for i, c := range []store.Command{
		{
			Kind: store.CommandInit,
			Identity: &store.Identity{
				Cluster:          "single",
				ShardCount:       1,
				SlotFunction:     store.LastByte,
				IdempotencyBytes: 1 << 20,
			},
		},
		{Kind: store.CommandSplit, Split: &store.Split{NewShard: newShard, Buckets: store.WholeSlots('a'), Epoch: 2}},
	} {
		_, err := m.Apply(uint64(2+i), 1, store.AppendEntry(nil, store.Entry{Commands: []store.Command{c}}))
		if err != nil {
			t.Fatal(err)
		}
	}
	return m.View().SplitSnapshots()[0]
}

// After a restart, the log of a shard shows its splits again. Replicas of the new shard that have
// been removed since must not come back: together they could elect a second leader.
func TestRemovedReplicaIsNotMadeAgain(t *testing.T) {
	n := openAlone(t, Config{})
	parent, part := n.replicas.Get(0).Controller(), partOf(t, "a", 7)
	if err := n.host.makeSplitReplica(parent, part); err != nil || n.replicas.Get(7) == nil {
		t.Fatalf("the split made no replica: %v", err)
	}
	made, _ := n.member.Replica(7)
	if err := n.host.drop(t.Context(), made); err != nil {
		t.Fatal(err)
	}
	if err := n.host.makeSplitReplica(parent, part); err != nil || n.replicas.Get(7) != nil {
		t.Errorf("the same split again: replica %v, %v", n.replicas.Get(7) != nil, err)
	}
}

// When the replica of shard 0 has moved away, its node asks others for the slot table. The closed
// one would give the same old table again and again, without a pause.
func TestClosedReplicaGivesNoTable(t *testing.T) {
	n := openAlone(t, Config{})
	closed := n.replicas.Get(0)
	for version := uint64(0); version == 0; {
		table, err := closed.Admin().Table(t.Context(), 0, time.Second)
		if err == nil {
			version = table.Version
		}
	}
	made, _ := n.member.Replica(0)
	if err := n.host.drop(t.Context(), made); err != nil {
		t.Fatal(err)
	}
	if table, err := closed.Admin().Table(t.Context(), 1<<60, time.Minute); err == nil {
		t.Errorf("version %d of a closed replica", table.Version)
	}
}

// The replica is opened only when its parent has applied the split again. If the node ran with it
// damaged, the journal would fill up and stop all other replicas. Found by seed 22867.
func TestReplicaThatWaitsForASplitIsCheckedAtTheStart(t *testing.T) {
	for _, file := range []string{raftstore.IdentityFile, "raft.db"} {
		n := openAlone(t, Config{})
		waitUntil(t, "the preparation", func() bool {
			_, err := n.host.addReplica(wire.NewReplica{Shard: 7, Parent: new(wire.Shard)})
			return err == nil
		})
		err := errors.Join(n.host.openAll(), os.Truncate(filepath.Join(n.host.dirs.path(7), file), 100))
		if err != nil {
			t.Fatal(err)
		}
		if err := n.host.openAll(); err == nil || !strings.Contains(err.Error(), raftstore.DamageAdvice) {
			t.Errorf("with a damaged %s: %v", file, err)
		}
	}
}

// TestLostDirectoryOfSplitShardIsNoticed: once a replica of a new shard has had a snapshot, it
// can't be made again from its parent. So the node must refuse to start without its directory, and
// not wait for ever.
func TestLostDirectoryOfSplitShardIsNoticed(t *testing.T) {
	memnet.Test(t, func(t *testing.T) {
		n := openAlone(t, Config{Network: new(memnet.Network)})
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

// TestReplicaThatAnEarlierParentPreparedIsReplaced: the node left the old shard, and came back to
// it, between the plan of a split and the split.
func TestReplicaThatAnEarlierParentPreparedIsReplaced(t *testing.T) {
	n, parent := openAlone(t, Config{}), wire.Shard(0)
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
	err := n.host.drop(t.Context(), membership.Replica{Shard: 7, ID: "a~earlier"})
	if err != nil || n.replicas.Get(7) == nil {
		t.Errorf("the new replica was closed in place of the earlier one: %v", err)
	}
}

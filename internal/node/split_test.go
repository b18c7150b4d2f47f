package node

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/replica/raftstore"
	"github.com/kvorum/kvorum/store"
)

// partOf is what a shard whose only voter is this replica hands to a new shard.
func partOf(t *testing.T, replica string, newShard wire.Shard) *store.SplitSnapshot {
	t.Helper()
	m := store.New()
	m.Configure(1, 1, []string{replica}, nil)
	for i, c := range []store.Command{
		{Kind: store.CommandInit, Identity: &store.Identity{Cluster: "single", ShardCount: 1, SlotFunction: store.LastByte, IdempotencyBytes: 1 << 20}},
		{Kind: store.CommandSplit, Split: &store.Split{NewShard: newShard, Places: store.WholeSlots('a'), Epoch: 2}},
	} {
		if _, err := m.Apply(uint64(2+i), 1, store.AppendEntry(nil, store.Entry{Commands: []store.Command{c}})); err != nil {
			t.Fatal(err)
		}
	}
	return m.View().SplitSnapshots()[0]
}

// After a restart, the log of a shard shows its splits again. Replicas of the new shard that have
// been removed since must not come back: together they could elect a second leader.
func TestRemovedReplicaIsNotMadeAgain(t *testing.T) {
	n := openAlone(t)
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
	n := openAlone(t)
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
		n := openAlone(t)
		waitUntil(t, "the preparation", func() bool {
			_, err := n.host.addReplica(wire.NewReplica{Shard: 7, Parent: new(wire.Shard)})
			return err == nil
		})
		if err := errors.Join(n.host.openAll(), os.Truncate(filepath.Join(n.host.dirs.path(7), file), 100)); err != nil {
			t.Fatal(err)
		}
		if err := n.host.openAll(); err == nil || !strings.Contains(err.Error(), raftstore.DamageAdvice) {
			t.Errorf("with a damaged %s: %v", file, err)
		}
	}
}

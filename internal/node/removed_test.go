package node

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/membership"
	"github.com/kvorum/kvorum/store"
)

// TestUnusedReplicasAreRemoved: a replica is made before it becomes a member. If the plan changes
// in between, nobody removes it from the shard, and it must not stay for ever.
func TestUnusedReplicasAreRemoved(t *testing.T) {
	made, start := membership.Replica{ID: "n4~a", Joined: true, Configuration: 7}, time.Now()
	for name, test := range map[string]struct {
		committed store.Configuration
		after     time.Duration
		want      bool
	}{
		"a member": {store.Configuration{Index: 7, Voters: []string{"n1", "n4~a"}}, time.Hour, false},
		"a learner": {
			store.Configuration{Index: 7, Voters: []string{"n1"}, Learners: []string{"n4~a"}}, time.Hour, false,
		},
		"the members have changed": {store.Configuration{Index: 8, Voters: []string{"n1"}}, 0, true},
		"not added yet":            {store.Configuration{Index: 7, Voters: []string{"n1"}}, time.Second, false},
		"never added":              {store.Configuration{Index: 7, Voters: []string{"n1"}}, time.Minute, true},
	} {
		unused := unusedReplicas{}
		unused.isRemoved(made, store.Configuration{Index: 7}, start)
		if got := unused.isRemoved(made, test.committed, start.Add(test.after)); got != test.want {
			t.Errorf("%s: %t, want %t", name, got, test.want)
		}
	}
	first, unused := membership.Replica{ID: "n1"}, unusedReplicas{}
	unused.isRemoved(first, store.Configuration{}, start)
	if unused.isRemoved(first, store.Configuration{}, start.Add(time.Hour)) {
		t.Error("a first replica is deleted because another one does not know the members")
	}
}

// TestRemainsOfRemovedReplicaAreDeleted: the disk may fail in the middle. What is left must go
// later, but not the files of a newer replica of the shard.
func TestRemainsOfRemovedReplicaAreDeleted(t *testing.T) {
	n := openAlone(t, Config{})
	removed := membership.Replica{Shard: 7, ID: "a", Removed: true}
	file := filepath.Join(n.host.dirs.path(7), "raft.db")
	for _, step := range []struct {
		made membership.Replica
		left bool
	}{{removed, false}, {membership.Replica{Shard: 7, ID: "b"}, true}} {
		if err := os.MkdirAll(n.host.dirs.path(7), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := n.member.SetMade(step.made); err != nil {
			t.Fatal(err)
		}
		if err := n.host.drop(t.Context(), removed); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(file); (err == nil) != step.left {
			t.Errorf("with replica %s: %v", step.made.ID, err)
		}
	}
}

// The next replica of the shard registers the same metrics, which fails if they are still there.
func TestReplicaThatFailsToCloseLeavesNoMetrics(t *testing.T) {
	n := openAlone(t, Config{})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	wanted := wire.NewReplica{Shard: 7, Configuration: 5, Members: []wire.Member{{ID: "b", PeerAddress: "127.0.0.1:1"}}}
	for failed := false; !failed; wanted.Configuration++ { // a close may succeed without any time
		if _, err := n.host.addReplica(wanted); err != nil {
			t.Fatal(err)
		}
		waitUntil(t, "the start of Raft", func() bool {
			return n.replicas.Get(wanted.Shard).Controller().Status().Role != "stopped"
		})
		made, _ := n.member.Replica(wanted.Shard)
		failed = n.host.drop(ended, made) != nil
	}
	families, err := n.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			for _, label := range metric.GetLabel() {
				if label.GetName() == "shard" && label.GetValue() == "7" {
					t.Fatalf("%s is still registered", family.GetName())
				}
			}
		}
	}
}

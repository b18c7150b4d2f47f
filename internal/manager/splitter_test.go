package manager

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
	"github.com/kvorum/kvorum/store"
)

// TestSplitSnapshotIsKeptUntilAllHaveSnapshots: a replica of the new shard that has none cannot
// start without the split snapshot.
func TestSplitSnapshotIsKeptUntilAllHaveSnapshots(t *testing.T) {
	committed := wire.ShardMembers{Index: 9, Voters: []string{"a", "b", "c"}}
	leader := &wire.NodeStatus{ReplicaID: "a", Role: "leader", Term: 3, Configuration: committed}
	old := &wire.NodeStatus{
		ReplicaID:     "d",
		Role:          "leader",
		Term:          2,
		Configuration: wire.ShardMembers{Index: 8, Voters: []string{"a", "b"}},
	}
	withLearner := *leader
	withLearner.Configuration.Learners = []string{"d"}
	new := &wire.NodeStatus{ReplicaID: "a", Role: "leader", Term: 3}
	b := &wire.NodeStatus{ReplicaID: "b"}
	c := &wire.NodeStatus{ReplicaID: "c"}
	needs := &wire.NodeStatus{ReplicaID: "c", NeedsSplitSnapshot: true}
	for name, test := range map[string]struct {
		replicas []*wire.NodeStatus
		want     bool
	}{
		"all have one":                   {[]*wire.NodeStatus{leader, b, c}, true},
		"one has none":                   {[]*wire.NodeStatus{leader, b, needs}, false},
		"one does not answer":            {[]*wire.NodeStatus{leader, b}, false},
		"a learner was not asked":        {[]*wire.NodeStatus{&withLearner, b, c}, true},
		"no leader":                      {[]*wire.NodeStatus{b, c}, false},
		"a deposed leader knows less":    {[]*wire.NodeStatus{old, leader, b}, false},
		"the leader has applied nothing": {[]*wire.NodeStatus{new, b, c}, false},
	} {
		if got := mayReleaseSnapshot(test.replicas); got != test.want {
			t.Errorf("%s: %t, want %t", name, got, test.want)
		}
	}
}

func TestSplitWaitsForEarlierSplitOfShard0(t *testing.T) {
	later := store.Split{Parent: 1, Epoch: 4, State: store.SplitPlanned}
	for _, c := range []struct {
		other store.Split
		waits bool
	}{
		{store.Split{Parent: 0, Epoch: 3, State: store.SplitPlanned}, true},
		{store.Split{Parent: 0, Epoch: 3, State: store.SplitHandedOver}, false},
		{store.Split{Parent: 0, Epoch: 5, State: store.SplitPlanned}, false},
		{store.Split{Parent: 2, Epoch: 3, State: store.SplitPlanned}, false},
	} {
		if got := waitsForShard0(later, []store.Split{c.other, later}); got != c.waits {
			t.Errorf("beside %+v it waits: %t", c.other, got)
		}
	}
}

func TestSplitGoesOnWithoutAllPreparations(t *testing.T) {
	hang := func(ctx context.Context) error {
		<-ctx.Done()
		return ctx.Err()
	}
	refuse := func(context.Context) error { return wire.Errorf(wire.CodeConflict, "no") }
	for name, test := range map[string]struct {
		second func(context.Context) error // the first node accepts, the third hangs
		epoch  uint64                      // of the old shard; the split has 2
		goesOn bool
	}{
		"one node hangs":                {nil, 1, true},
		"two fail":                      {refuse, 1, false},
		"two fail, but it was executed": {refuse, 2, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newFakeCluster("a", "b", "c")
			c.leader.status.Epoch, c.nodes["b"].onCall, c.nodes["c"].onCall = test.epoch, test.second, hang
			sp := splitter{dir: c, shards: c, timeout: time.Second, log: discardLog()}
			table := store.Table{Shards: map[wire.Shard][]store.Member{0: {{ID: "a"}, {ID: "b"}, {ID: "c"}}}}
			err := sp.advanceSplit(t.Context(), table, store.Split{NewShard: 2, Epoch: 2, State: store.SplitPlanned})
			if slices.Contains(c.leader.changes, any(store.CommandAdvanceSplit)) != test.goesOn {
				t.Errorf("%s: commands %v (%v)", name, c.leader.changes, err)
			}
		})
	}
}

// A replica that divides a large slot in the split entry applies nothing else meanwhile.
func TestSplitWaitsForAReplicaThatStillPrepares(t *testing.T) {
	c := newFakeCluster("a", "b", "c")
	sp := splitter{dir: c, shards: c, timeout: time.Second, log: discardLog()}
	table := store.Table{Shards: map[wire.Shard][]store.Member{0: {{ID: "a"}, {ID: "b"}, {ID: "c"}}}}
	for _, refusal := range []error{wire.Errorf(wire.CodeNotReady, "still preparing"), nil} {
		c.leader.stillPreparing = refusal
		err := sp.advanceSplit(t.Context(), table, store.Split{NewShard: 2, Epoch: 2, State: store.SplitPlanned})
		if slices.Contains(c.leader.changes, any(store.CommandSplit)) != (refusal == nil) {
			t.Errorf("after %v: commands %v (%v)", refusal, c.leader.changes, err)
		}
	}
}

// hangingReader is a cluster whose replica on node r never finishes a preparation.
type hangingReader struct {
	*fakeCluster
	kv.ReplicaAdmin
	wasAsked bool
}

func (h *hangingReader) TargetFor(shard wire.Shard, m wire.Member) kv.Target {
	if m.ID == "r" {
		return kv.Target{Admin: h}
	}
	return h.fakeCluster.TargetFor(shard, m)
}

func (h *hangingReader) PrepareSplit(ctx context.Context, _ store.BucketSet) error {
	h.wasAsked = true
	<-ctx.Done()
	return ctx.Err()
}

func TestReadReplicaPreparesASplitWithoutDelayingIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := &hangingReader{fakeCluster: newFakeCluster("a")}, time.Now()
		c.routing.Table.ReadReplicas = map[wire.Shard][]wire.Member{0: {{ID: "r"}}}
		sp := splitter{dir: c, timeout: time.Second}
		err := sp.prepareSplit(t.Context(), []store.Member{{ID: "a"}}, store.Split{NewShard: 2})
		if err != nil || !c.wasAsked || time.Since(began) > 0 {
			t.Errorf("asked: %t, after %s: %v", c.wasAsked, time.Since(began), err)
		}
	})
}

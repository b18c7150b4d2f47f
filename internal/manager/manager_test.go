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

func TestLostReplicaIsReplacedStepByStep(t *testing.T) {
	c := newFakeCluster("a", "b", "c")
	b := balancer{dir: c, shards: c, observer: &observer{dir: c}, timeout: time.Hour, log: discardLog()}
	pass := func(want ...any) {
		t.Helper()
		c.leader.changes = nil
		if b.reconcile(t.Context(), b.observer.observe(t.Context())); !slices.Equal(c.leader.changes, want) {
			t.Fatalf("changes %+v, want %+v", c.leader.changes, want)
		}
	}
	members, lost := &c.leader.status.Configuration, &c.nodes["c"].status
	pass()
	lost.ReplicaID = ""
	pass(kv.MemberChange{Change: kv.RemoveMember, ID: "c", Configuration: 1})
	members.Index, members.Voters = 2, []string{"a", "b"}
	pass(kv.MemberChange{Change: kv.AddLearner, ID: "c~new", Configuration: 2})
	members.Index, members.Learners = 3, []string{"c~new"}
	pass() // it is catching up
	lost.Ready, lost.Leader = true, "a"
	c.leader.status.Followers = []wire.Follower{{ID: "c~new", LagBytes: 30 << 20, LagSeconds: 60}}
	pass() // it has fallen behind again
	c.leader.status.Followers = []wire.Follower{{ID: "c~new"}}
	pass(kv.MemberChange{Change: kv.PromoteMember, ID: "c~new", Configuration: 3})
}

func TestDrainNeedsASpareNodeButCancellingDoesNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newFakeCluster("a", "b", "c")
		nodes := c.manager().Nodes
		if _, err := nodes.SetDraining(t.Context(), wire.Node{Name: "c"}, true); err == nil ||
			wire.AsError(err).Code != wire.CodeConflict {
			t.Errorf("drain: %v", err)
		}
		_, err := nodes.SetDraining(t.Context(), wire.Node{Name: "c", Draining: true}, false)
		if err != nil || !slices.Equal(c.leader.changes, []any{store.Node{Name: "c"}}) {
			t.Errorf("cancel: changes %+v (%v)", c.leader.changes, err)
		}
	})
}

// TestSplitThatEndsDuringALookLosesNoMember: a node makes its replica of the new shard just after
// its report. Found by seed 6985.
func TestSplitThatEndsDuringALookLosesNoMember(t *testing.T) {
	c := newFakeCluster("n3")
	c.routing.Table.Splits = []wire.Split{{Shard: 0, NewShard: 1}}
	c.leader.onCall = func(context.Context) error {
		c.routing.Table.Splits = nil
		return nil
	}
	if o := (&observer{dir: c}).observe(t.Context()); o.reports["n3"] == nil || o.isLost(1, "n3") {
		t.Errorf("the node has reported %+v; lost: %t", o.reports["n3"], o.isLost(1, "n3"))
	}
}

// TestStatusShowsTheMembersThatTheLeaderNames, not those of a replica that was out of date. Found
// by seed 6896.
func TestStatusShowsTheMembersThatTheLeaderNames(t *testing.T) {
	c := newFakeCluster("n2", "removed")
	c.leader.status.Members = []wire.Member{{ID: "n2"}}
	c.LearnMembers(wire.NodeStatus{Members: []wire.Member{{ID: "removed"}, {ID: "n2"}}})
	if status := c.manager().Status.Shard(t.Context(), 0); status.Leader != "n2" || len(status.Replicas) != 1 {
		t.Errorf("got %+v", status)
	}
}

// The balancer may give a voter to an empty node at any moment, unless the node is drained. Found
// by seed 23100.
func TestOnlyADrainedEmptyNodeIsRemoved(t *testing.T) {
	for name, test := range map[string]struct {
		isDraining bool
		learners   []string
		want       bool
	}{
		"drained and empty": {true, nil, true},
		"not drained":       {false, nil, false},
		"with a learner":    {true, []string{"d"}, false},
	} {
		c := newFakeCluster("a", "b", "c", "d")
		c.leader.status.Configuration = wire.ShardMembers{
			Index:    1,
			Voters:   []string{"a", "b", "c"},
			Learners: test.learners,
		}
		c.routing.Table.Nodes[3].Draining = test.isDraining
		err := c.manager().Nodes.Remove(t.Context(), c.routing.Table.Nodes[3])
		if isRemoved := len(c.leader.changes) > 0; isRemoved != test.want || (err == nil) != test.want {
			t.Errorf("%s: changes %+v (%v)", name, c.leader.changes, err)
		}
	}
}

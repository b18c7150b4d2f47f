package manager

import (
	"slices"
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// TestReadReplicaIsListedAndNeverPromoted: a number among the changes is that of the read replicas
// in a registration.
func TestReadReplicaIsListedAndNeverPromoted(t *testing.T) {
	c := newFakeCluster("a", "b", "c", "r")
	members, reader := &c.leader.status.Configuration, &c.nodes["r"].status
	members.Voters, c.routing.Table.Nodes[3].NonVoting = members.Voters[:3], true
	c.routing.Table.Settings.Replicas = 5 // a vote would be welcome
	b := balancer{dir: c, shards: c, observer: &observer{dir: c}, timeout: time.Hour, log: discardLog()}
	pass := func(want ...any) {
		t.Helper()
		c.leader.changes = nil
		if b.reconcile(t.Context(), b.observer.observe(t.Context())); !slices.Equal(c.leader.changes, want) {
			t.Fatalf("changes %+v, want %+v", c.leader.changes, want)
		}
	}
	pass(kv.MemberChange{Change: kv.AddLearner, ID: "r~new", Configuration: 1})
	members.Index, members.Learners = 2, []string{"r~new"}
	pass() // it is catching up
	reader.Ready = true
	pass(1)
	c.routing.Table.ReadReplicas = map[wire.Shard][]wire.Member{0: {{ID: "r"}}}
	pass()
	reader.Ready = false // it restarts
	pass()
	reader.ReplicaID = "" // it has lost its disk
	pass(0, kv.MemberChange{Change: kv.RemoveMember, ID: "r~new", Configuration: 2})
}

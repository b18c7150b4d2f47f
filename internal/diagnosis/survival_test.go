package diagnosis

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// statusInZones has one shard with a voter on each node. Each word is the zone of a node: "-" is
// none, "a!" does not answer, and "a~" has a read replica.
func statusInZones(zones string) (status wire.ClusterStatus) {
	var shard wire.ShardStatus
	for i, word := range strings.Fields(zones) {
		n := wire.Node{
			Name:      fmt.Sprint("n", i+1),
			Zone:      strings.TrimRight(word, "-!~"),
			NonVoting: strings.HasSuffix(word, "~"),
		}
		replica := wire.ReplicaStatus{Member: wire.Member{ID: n.Name}, Status: &wire.NodeStatus{}}
		if strings.HasSuffix(word, "!") {
			replica.Status = nil
		}
		if status.Table.Nodes = append(status.Table.Nodes, n); n.NonVoting {
			shard.ReadReplicas = append(shard.ReadReplicas, replica)
		} else {
			shard.Replicas = append(shard.Replicas, replica)
		}
	}
	status.Shards = []wire.ShardStatus{shard}
	return status
}

func TestWhatAClusterSurvives(t *testing.T) {
	const third = "the loss of zone a would stop shard 0: add a voting node in a third zone"
	for _, test := range []struct{ zones, survival, warning string }{
		{"-", "the loss of one node can stop a shard", ""},
		{"- - -", "survives the loss of any 1 node", ""},
		{"a a a", "survives the loss of any 1 node, but not that of zone a", ""},
		{"a a b", "survives the loss of any 1 node, but not that of zone a", third},
		{"a a b c~", "survives the loss of any 1 node, but not that of zone a", third},
		{"a b c", "survives the loss of any 1 node, or of any one zone", ""},
		{"a b c!", "the loss of one more node can stop a shard", ""},
		{"a b! c!", "", ""},
		{"a b c a b", "survives the loss of any 2 nodes, or of any one zone", ""},
		{"a b c! a b", "survives the loss of any 1 more node, but not that of zone a or zone b", ""},
		{
			"a b c a a",
			"survives the loss of any 2 nodes, but not that of zone a",
			"the loss of zone a would stop shard 0: unless replicas are still moving, add nodes in other zones",
		},
		{
			"- - b",
			"survives the loss of any 1 node, but not that of the nodes without a zone",
			"the loss of the nodes without a zone would stop shard 0: add a voting node in a third zone",
		},
	} {
		status, warning := statusInZones(test.zones), ""
		for _, f := range Findings(status, wire.PlacementPlan{}) {
			if strings.HasPrefix(f.ID, "zone/") {
				warning += f.Text
			}
		}
		if got := Survival(status); got != test.survival || warning != test.warning {
			t.Errorf("%s: %q, and the warning %q", test.zones, got, warning)
		}
	}
}

func TestAllKeysAreServedOnlyIfEachShardWorks(t *testing.T) {
	working := func() wire.ShardStatus {
		shard := statusInZones("- - - -! -! -~").Shards[0]
		for _, r := range append(votersOf(shard, answers), shard.ReadReplicas...) {
			*r.Status = wire.NodeStatus{Ready: true, Leader: "n1", Term: 2, Quota: 100}
		}
		shard.Leader = "n1"
		return shard
	}
	var status wire.ClusterStatus
	var voters []wire.ReplicaStatus // of the second shard
	for name, damage := range map[string]func(){
		"no shards":           func() { status.Shards = nil },
		"no leader":           func() { status.Shards[1].Leader = "" },
		"leader not ready":    func() { voters[0].Status.Ready, voters[3].Status = false, voters[1].Status },
		"no majority":         func() { voters[1].Status = nil },
		"follower not ready":  func() { voters[1].Status.Ready = false },
		"follower cut off":    func() { voters[1].Status.Leader = "" },
		"follower of another": func() { voters[1].Status.Term++ },
		"full memory":         func() { voters[0].Status.Bytes = 100 },
		"split":               func() { status.Table.Splits = make([]wire.Split, 1) },
	} {
		status = wire.ClusterStatus{Shards: []wire.ShardStatus{working(), working()}}
		if voters = status.Shards[1].Replicas; !ServesAllKeys(status) {
			t.Fatal("three of five voters are not enough")
		}
		if damage(); ServesAllKeys(status) {
			t.Errorf("%s: all keys are said to be served", name)
		}
	}
}

func TestTooFewNodesForTheReplicas(t *testing.T) {
	table := statusInZones("a b c d~").Table
	table.Settings.Replicas = 5
	got := ofReplicaCount(table)
	if len(got) != 1 || !strings.HasSuffix(got[0].Text, "only 3 nodes can vote: add 2 nodes") {
		t.Errorf("got %+v", got)
	}
}

func TestZoneOfLeadersWithoutAVoter(t *testing.T) {
	table := statusInZones("a b c d~").Table
	for zone, want := range map[string]int{"": 0, "a": 0, "d": 1, "e": 1} {
		if table.Settings.LeaderZone = zone; len(ofLeaderZone(table)) != want {
			t.Errorf("zone %q: got %+v", zone, ofLeaderZone(table))
		}
	}
}

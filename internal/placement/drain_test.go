package placement

import (
	"errors"
	"fmt"
	"testing"
)

func TestDrainAndStop(t *testing.T) {
	four := []string{"n1", "n2", "n3", "n4"}
	three := []string{"n1* n2 n3", "n1 n2* n3"}
	tests := []struct {
		name          string
		nodes, shards []string
		node          string
		drain, stop   string // the error, or how much is copied
	}{
		{
			name:  "another node has capacity",
			nodes: four, shards: three, node: "n2",
			drain: "2 GB", stop: "0 GB",
		},
		{
			name:  "there is no other node",
			nodes: four[:3], shards: three, node: "n2",
			drain: "drain n2: 2 replicas cannot leave it: there is no other node for shards 0 and 1: add a node",
			stop:  "0 GB",
		},
		{
			name:  "no node has capacity",
			nodes: []string{"n1", "n2", "n3", "n4 free=1"}, shards: three, node: "n2",
			drain: "drain n2: 1 replica cannot leave it: no node has space for shard 0: add a node",
			stop:  "0 GB",
		},
		{
			name:  "another node is unreachable",
			nodes: []string{"n1", "n2", "n3 unreachable=1s", "n4"}, shards: three, node: "n2",
			drain: "drain n2: 2 replicas cannot leave it: no replica is moved in shards 0 and 1 until node n3 " +
				"answers or has been unreachable for 5m0s",
			stop: "without node n2 there is no majority of shards 0 and 1: first start node n3",
		},
		{
			name:  "it has the only replica",
			nodes: four[:2], shards: []string{"n1*", "n1 n2*"}, node: "n1",
			drain: "drain n1: 2 replicas cannot leave it: there is no other node for shards 0 and 1: add a node",
			stop:  "without node n1 there is no majority of shards 0 and 1: first drain node n1",
		},
		{
			name:  "it is the only node, with a special name",
			nodes: []string{"n%d"}, shards: []string{"n%d*"}, node: "n%d",
			drain: "drain n%d: 1 replica cannot leave it: there is no other node for shard 0: add a node",
			stop:  "without node n%d there is no majority of shard 0: first add nodes",
		},
		{
			name:  "it is unreachable, and another drain needs the only free node",
			nodes: []string{"n1", "n2 drained", "n3 unreachable=1s", "n4"}, shards: three, node: "n3",
			drain: "drain n3: the replicas of node n2, which is being drained, would have nowhere to go: " +
				"add a node, or cancel that drain",
			stop: "0 GB",
		},
		{
			name:  "another drain needs it when an unreachable node is back",
			nodes: []string{"n1", "n2 drained", "n3 unreachable=1s", "n4"}, shards: three, node: "n4",
			drain: "drain n4: the replicas of node n2, which is being drained, would have nowhere to go: " +
				"add a node, or cancel that drain",
			stop: "0 GB",
		},
		{
			name:  "another drain would depend on an unreachable node",
			nodes: []string{"n1", "n2 drained", "n3", "n4", "n5 unreachable=4m"}, shards: three[:1], node: "n3",
			drain: "drain n3: the replicas of node n2, which is being drained, would have nowhere to go: " +
				"add a node, or cancel that drain",
			stop: "0 GB",
		},
		{
			name:  "another drain needs it",
			nodes: []string{"n1", "n2", "n3 drained", "n4"}, shards: three, node: "n4",
			drain: "drain n4: the replicas of node n3, which is being drained, would have nowhere to go: " +
				"add a node, or cancel that drain",
			stop: "0 GB",
		},
		{
			name:  "it is dead",
			nodes: []string{"n1", "n2 unreachable=1h", "n3", "n4"}, shards: []string{"n1* n2 n3"}, node: "n2",
			drain: "1 GB", stop: "0 GB",
		},
		{
			name:  "there is no such node",
			nodes: four, shards: three, node: "n5",
			drain: "drain n5: the cluster has no such node",
			stop:  "stop n5: the cluster has no such node",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := parse(t, test.nodes, test.shards)
			check := func(what, want string, plan Plan, err error) {
				got := fmt.Sprint(plan.Bytes()/gigabyte, " GB")
				if err != nil {
					got = err.Error()
				}
				if got != want {
					t.Errorf("%s: %s\nwant %s", what, got, want)
				}
			}
			plan, err := Drain(c, test.node)
			check("drain", test.drain, plan, err)
			check("stop", test.stop, Plan{}, MayStop(c, test.node))
		})
	}
	if _, err := Drain(Cluster{}, "n1"); !errors.Is(err, ErrNoNode) {
		t.Error(err)
	}
}

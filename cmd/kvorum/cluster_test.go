package main

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

func TestRebalanceCountsStepsAndSaysDone(t *testing.T) {
	t.Parallel()
	plans := []wire.PlacementPlan{
		{Steps: []wire.PlacementStep{{Step: "add"}, {Step: "promote"}, {Step: "remove"}}},
		{Steps: []wire.PlacementStep{{Step: "remove"}}},
		{Blocked: []string{"shard 0 has no leader"}},
	}
	store, url := newFakeStore(t)
	store.before = func(_ *fakeStore, w http.ResponseWriter, _ *http.Request) bool {
		var plan wire.PlacementPlan
		if len(plans) > 0 {
			plan, plans = plans[0], plans[1:]
		}
		_ = json.NewEncoder(w).Encode(plan)
		return true
	}
	const want = "3 steps left: add\n1 step left: remove\nwaiting: shard 0 has no leader\n" +
		"Done: all replicas and leaders have moved.\n"
	stdout, stderr, code := kvorum(t, "", "cluster", "rebalance", "--endpoint", url)
	if stdout != want || code != exitOK {
		t.Errorf("exit code %d\n%s%swant\n%s", code, stdout, stderr, want)
	}
}

func TestShardsToSplit(t *testing.T) {
	shards := []wire.PlacementShard{
		{Shard: 2, Bytes: 5, OperationsPerSecond: 1},
		{Shard: 0, Bytes: 9},
		{Shard: 1, OperationsPerSecond: 7},
	}
	seven := wire.Shard(7)
	for name, c := range map[string]struct {
		given splitCmd
		want  []wire.Shard
	}{
		"one":     {splitCmd{Shard: &seven}, []wire.Shard{7}},
		"all":     {splitCmd{All: true}, []wire.Shard{0, 1, 2}},
		"largest": {splitCmd{Largest: true}, []wire.Shard{0}},
		"busiest": {splitCmd{Busiest: true}, []wire.Shard{1}},
	} {
		if got, err := c.given.choose(shards); err != nil || len(got) != len(c.want) || got[0] != c.want[0] {
			t.Errorf("%s: %v, %v, want %v", name, got, err, c.want)
		}
	}
}

// TestStatusShowsMoves: nodes that are drained or silent, and what moves next.
func TestStatusShowsMoves(t *testing.T) {
	plan := wire.PlacementPlan{
		Nodes: []wire.PlacementNode{
			{Name: "n1", Replicas: 2, Draining: true},
			{Name: "n2", UnreachableSeconds: 90},
			{Name: "n3", Draining: true},
		},
		Steps: []wire.PlacementStep{{Step: "add a replica"}, {Step: "remove one"}}, Blocked: []string{"no space"},
	}
	var out strings.Builder
	if err := printStatus(&out, commandLine{}, wire.ClusterStatus{}, plan); err != nil {
		t.Error(err)
	}
	for _, part := range []string{
		"n1 is drained: 2 replicas left",
		"n3 is drained and has no replicas",
		"cluster remove n3",
		"next: add a replica; 2 steps in all",
		"n2 does not answer the leader of shard 0: check the network between them; this began 1m30s ago",
		"no space",
	} {
		if !strings.Contains(out.String(), part) {
			t.Errorf("%s\ndoes not contain %q", &out, part)
		}
	}
}

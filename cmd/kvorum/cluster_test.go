package main

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kvorum/kvorum/wire"
)

// TestClusterGrowsAndShrinks runs the commands that change a cluster against a real one.
func TestClusterGrowsAndShrinks(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	const anyCode = -1
	dev := startDev(t, "--nodes=4", "--shards=1")
	do := func(code int, command string, parts ...string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		stdout, stderr, got := kvorumIn(ctx, "", append(strings.Fields(command), "--endpoint", dev.url)...)
		if got != code && code != anyCode {
			t.Fatalf("%s: exit code %d, want %d\n%s%s", command, got, code, stdout, stderr)
		}
		for _, part := range parts {
			if !strings.Contains(stdout+stderr, part) {
				t.Errorf("%s: %s%s\ndoes not contain %q", command, stdout, stderr, part)
			}
		}
	}
	do(exitOK, "put user:a Ada")
	do(exitOK, "cluster rebalance --dry-run", "Nothing will move.")
	do(exitUsage, "cluster split", "which shard?")
	do(exitUsage, "cluster split 1 --all", "which shard?")
	do(exitFailed, "cluster split 7", "404", "there is no shard 7")
	do(exitOK, "cluster split --all", "shard 0 splits: 128 slots for the new shard 1", "finished after", "writes to these slots waited")
	do(exitOK, "cluster split --largest", "shard 1 splits") // that of user:a: 97 % 2
	do(anyCode, "cluster status", "cluster dev: 4 nodes, 3 shards")
	do(exitOK, "cluster upgrade-check", "MAY BE STOPPED", "n4")
	do(exitOK, "cluster upgrade-check n4", "node n4 may be stopped")
	do(exitFailed, "cluster upgrade-check n9", "there is no node n9")
	do(exitOK, "cluster rebalance") // some replicas may have moved to n4 already
	do(exitOK, "cluster drain n4", "node n4 is drained", "cluster remove n4")
	do(anyCode, "cluster status", "node n4 is drained") // the slot table may still list a replica there
	do(exitFailed, "cluster drain n3", "409", "there is no other node")
	do(exitOK, "cluster drain n4 --cancel", "gets replicas again")
	do(exitOK, "cluster remove n4", "Done: node n4 is removed")
	do(exitOK, "get user:a", "Ada")
}

func TestRebalanceCountsStepsAndSaysDone(t *testing.T) {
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
	const want = "3 steps left: add\n1 step left: remove\nwaiting: shard 0 has no leader\nDone: all replicas and leaders have moved.\n"
	if stdout, stderr, code := kvorum(t, "", "cluster", "rebalance", "--endpoint", url); stdout != want || code != exitOK {
		t.Errorf("exit code %d\n%s%swant\n%s", code, stdout, stderr, want)
	}
}

func TestShardsToSplit(t *testing.T) {
	shards := []wire.PlacementShard{{Shard: 2, Bytes: 5, OperationsPerSecond: 1}, {Shard: 0, Bytes: 9}, {Shard: 1, OperationsPerSecond: 7}}
	seven := uint32(7)
	for name, c := range map[string]struct {
		given splitCmd
		want  []uint32
	}{
		"one":     {splitCmd{Shard: &seven}, []uint32{7}},
		"all":     {splitCmd{All: true}, []uint32{0, 1, 2}},
		"largest": {splitCmd{Largest: true}, []uint32{0}},
		"busiest": {splitCmd{Busiest: true}, []uint32{1}},
	} {
		if got, err := c.given.choose(shards); err != nil || len(got) != len(c.want) || got[0] != c.want[0] {
			t.Errorf("%s: %v, %v, want %v", name, got, err, c.want)
		}
	}
}

// TestStatusShowsMoves: nodes that are drained or silent, and what moves next.
func TestStatusShowsMoves(t *testing.T) {
	plan := wire.PlacementPlan{
		Nodes: []wire.PlacementNode{{Name: "n1", Replicas: 2, Draining: true}, {Name: "n2", SilentSeconds: 90}, {Name: "n3", Draining: true}},
		Steps: []wire.PlacementStep{{Step: "add a replica"}, {Step: "remove one"}}, Blocked: []string{"no room"},
	}
	var out strings.Builder
	if err := printStatus(&out, wire.ClusterStatus{}, plan); err != nil {
		t.Error(err)
	}
	for _, part := range []string{
		"n1 is drained: 2 replicas left", "n3 is drained and has no replicas", "cluster remove n3", "next: add a replica; 2 steps in all", "n2 does not answer the leader of shard 0: check the network between them; this began 1m30s ago", "no room",
	} {
		if !strings.Contains(out.String(), part) {
			t.Errorf("%s\ndoes not contain %q", &out, part)
		}
	}
}

package sim

import (
	"testing"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/schedule"
)

// TestRecoveryStopsWithTheRun: Options.Until can stop the run during the recovery. The simulated
// time then stands still, so the recovery must not wait or start more clients. These runs have no
// programs to start.
func TestRecoveryStopsWithTheRun(t *testing.T) {
	w := newSimulation(&schedule.Schedule{Version: schedule.Version, Seed: 1, Shards: 1, Nodes: 3}, Options{Until: "digest"})
	w.fail("digest", "in the recovery")
	w.recover()
	if len(w.clients) > 0 || len(w.failures) != 1 {
		t.Errorf("%d clients were started; failures: %v", len(w.clients), w.failures)
	}
}

// TestRunThatStopsBeforeNodesStartHasAResult: a node may start late, after the first failure.
func TestRunThatStopsBeforeNodesStartHasAResult(t *testing.T) {
	w := newSimulation(&schedule.Schedule{Version: schedule.Version, Seed: 1, Shards: 1, Nodes: 3}, Options{Until: "digest", Programs: &Programs{}})
	w.fail("digest", "at the start")
	if r := w.checkAll(t.Context()); r.Verdict != Failed || len(r.Failures) != 1 {
		t.Errorf("%s, failures: %v", r.Verdict, r.Failures)
	}
}

// TestNodeThatForwardsOwnReadsIsReported: a node that forwards all reads of its own shards does not
// work, although its clients get replies.
func TestNodeThatForwardsOwnReadsIsReported(t *testing.T) {
	w := newSimulation(&schedule.Schedule{Version: schedule.Version, Seed: 1, Shards: 2, Nodes: 6}, Options{})
	read := func(client int, key, node string) lin.Operation {
		return lin.Operation{Kind: lin.Get, Client: client, Key: key, Node: node, Output: lin.Output{Result: lin.OK}}
	}
	failed := read(1000, "b", "")
	failed.Output.Result = ""
	reads := []lin.Operation{
		failed, read(1000, "b", "n1"), read(1000, "a", "n3"), // n1 has no replica of the shard of key a
		read(1001, "b", "n3"), read(1001, "d", "n2"),
		read(1002, "b", "n1"), // answers the client of another node
	}
	asked := w.shard(0)
	if got := w.notAnsweredBySelf(asked[:2], reads, 1000); len(got) != 1 || got[0] != asked[1] {
		t.Errorf("%v left reads to others, want n2", got)
	}
}

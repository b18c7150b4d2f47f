package manager

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/internal/kv"
)

// TestLoadsAreSlowAverages: they follow a change within minutes, do not jump with a peak or another
// leader, and are compared only once they are known for a while.
func TestLoadsAreSlowAverages(t *testing.T) {
	var l loads
	now, status := time.Unix(0, 0), wire.NodeStatus{Shard: 1, ReplicaID: "n1"}
	run := func(seconds int, perSecond uint64) (load int64) {
		for range seconds {
			now = now.Add(time.Second)
			status.Operations += perSecond
			load = l.note(status, now)
		}
		return load
	}
	if load := run(5, 1000); load > 100 || l.settled(now) {
		t.Errorf("after 5 s: %d, settled %v", load, l.settled(now))
	}
	if load := run(300, 1000); load < 950 || load > 1000 || !l.settled(now) {
		t.Errorf("after 5 min: %d, want about 1000; settled %v", load, l.settled(now))
	}
	if load := run(2, 5000); load > 1150 {
		t.Errorf("a peak of two seconds makes it %d", load)
	}
	run(300, 1000)
	status.ReplicaID, status.Operations = "n2", 1<<40
	if load := run(1, 0); load < 950 || load > 1000 {
		t.Errorf("another leader makes it %d", load)
	}
	l.note(wire.NodeStatus{Shard: 2, ReplicaID: "n1"}, now)
	if l.settled(now) {
		t.Error("a shard was compared that is new")
	}
}

func TestLoadOfASlot(t *testing.T) {
	node := func(name string, operations uint64) kv.NodeDetails {
		return kv.NodeDetails{Name: name, Slots: []kv.SlotUsage{{Slot: 7, Bytes: 1, Operations: operations}}}
	}
	var loads slotLoads
	for i, step := range []struct {
		what  string
		nodes []kv.NodeDetails
		want  float64
	}{
		{"the first counters", []kv.NodeDetails{node("a", 50), node("b", 50)}, 0},
		{"all nodes count", []kv.NodeDetails{node("a", 62), node("b", 54)}, 8},
		{"a node has restarted, another is new", []kv.NodeDetails{node("a", 0), node("c", 900)}, 0},
		{"nobody answers", nil, 0},
		{"they are back", []kv.NodeDetails{node("a", 0)}, 0},
	} {
		got := 0.0
		for _, slot := range loads.note(step.nodes, time.Unix(2*int64(i), 0)) {
			got += slot.Load
		}
		if got != step.want {
			t.Errorf("%s: %v a second, want %v", step.what, got, step.want)
		}
	}
}

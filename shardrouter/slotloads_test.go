package shardrouter

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/replica"
)

func TestLoadOfASlot(t *testing.T) {
	node := func(name string, revision, reads uint64) nodeDetails {
		return nodeDetails{Name: name, Slots: []replica.SlotUsage{{Slot: 7, Revision: revision, Reads: reads}}}
	}
	var loads slotLoads
	for i, step := range []struct {
		what  string
		nodes []nodeDetails
		want  float64
	}{
		{"the first counters", []nodeDetails{node("a", 100, 50), node("b", 100, 50)}, 0},
		{"writes count once, reads at each node", []nodeDetails{node("a", 110, 52), node("b", 109, 54)}, 8},
		{"a node has restarted, another is new", []nodeDetails{node("a", 110, 0), node("c", 110, 900)}, 0},
		{"nobody answers", nil, 0},
		{"they are back", []nodeDetails{node("a", 110, 0)}, 0},
		{"a restore", []nodeDetails{node("a", 1<<40, 0)}, 0},
	} {
		if got := loads.note(step.nodes, time.Unix(2*int64(i), 0))[7].Load; got != step.want {
			t.Errorf("%s: %v a second, want %v", step.what, got, step.want)
		}
	}
}

package sim

import (
	"testing"
	"time"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// TestReadBelowCommitIndexIsReported: in shard 0, index 5 is committed at 10 s, and index 8 at 20
// s.
func TestReadBelowCommitIndexIsReported(t *testing.T) {
	committed := func(shard uint32, at timeline.Time) uint64 {
		switch {
		case shard != 0 || at <= timeline.Time(10*time.Second):
			return 0
		case at <= timeline.Time(20*time.Second):
			return 5
		}
		return 8
	}
	read := func(consistency string, shard uint32, index uint64, call time.Duration) lin.Operation {
		return lin.Operation{Kind: lin.Get, Key: "k", Outcome: lin.Applied, Input: lin.Input{Consistency: consistency}, Call: int64(call), Return: int64(call) + 1, Receipt: &lin.Receipt{Shard: shard, Index: index}}
	}
	refused := read("", 0, 5, 21*time.Second)
	refused.Outcome = lin.NotApplied
	for name, c := range map[string]struct {
		read   lin.Operation
		broken bool
	}{
		"new":                      {read("", 0, 8, 21*time.Second), false},
		"newer than anybody said":  {read("", 0, 9, 21*time.Second), false},
		"old":                      {read("", 0, 7, 21*time.Second), true},
		"old, by its full name":    {read("linearizable", 0, 5, 21*time.Second), true},
		"asked for before":         {read("", 0, 5, 19*time.Second), false},
		"of another shard":         {read("", 1, 5, 21*time.Second), false},
		"bounded, within":          {read("bounded", 0, 5, 21*time.Second), false},
		"bounded, beyond":          {read("bounded", 0, 5, 23*time.Second), true},
		"stale":                    {read("stale", 0, 1, 50*time.Second), false},
		"refused":                  {refused, false},
		"of a node that told none": {read("", 0, 0, 21*time.Second), false},
	} {
		if broken := checkReadIndex([]lin.Operation{c.read}, committed); (len(broken) > 0) != c.broken {
			t.Errorf("%s: %v", name, broken)
		}
	}
}

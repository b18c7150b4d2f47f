package oracles

import (
	"testing"
	"time"

	"github.com/kvorum/kvorum/client/wire"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/internal/timeline"
)

// TestAppliedIndexNeverFalls: the index that a process reports must not go down.
func TestAppliedIndexNeverFalls(t *testing.T) {
	read := func(node string, index uint64, call, back int64) lin.Operation {
		return lin.Operation{
			Kind:    lin.Get,
			Key:     "k",
			Node:    node,
			Outcome: lin.Applied,
			Call:    call,
			Return:  back,
			Receipt: &lin.Receipt{Index: index},
		}
	}
	shard := func(shard wire.Shard, o lin.Operation) lin.Operation {
		o.Receipt.Shard = uint32(shard)
		return o
	}
	starts := map[string][]int64{"a": {0, 100}, "b": {0}}
	for name, c := range map[string]struct {
		history []lin.Operation
		broken  int
	}{
		"grows":     {[]lin.Operation{read("a", 5, 1, 2), read("a", 5, 3, 4), read("a", 7, 5, 6)}, 0},
		"goes back": {[]lin.Operation{read("a", 7, 1, 2), read("a", 5, 3, 4)}, 1},
		"goes back twice": {
			[]lin.Operation{read("a", 7, 1, 2), read("a", 5, 3, 4), read("a", 6, 5, 6), read("a", 8, 7, 8)}, 2,
		},
		"told in another order":            {[]lin.Operation{read("a", 5, 3, 4), read("a", 7, 1, 2)}, 1},
		"overlapping":                      {[]lin.Operation{read("a", 7, 1, 4), read("a", 5, 3, 6)}, 0},
		"of another node":                  {[]lin.Operation{read("a", 7, 1, 2), read("b", 5, 3, 4)}, 0},
		"of another shard":                 {[]lin.Operation{shard(1, read("a", 7, 1, 2)), read("a", 5, 3, 4)}, 0},
		"in another process":               {[]lin.Operation{read("a", 7, 1, 2), read("a", 5, 103, 104)}, 0},
		"back in the second process":       {[]lin.Operation{read("a", 7, 101, 102), read("a", 5, 103, 104)}, 1},
		"in one of two processes, unknown": {[]lin.Operation{read("a", 7, 98, 104), read("a", 5, 105, 106)}, 0},
		"of a node unheard of":             {[]lin.Operation{read("c", 7, 1, 2)}, 0},
	} {
		if broken := checkAppliedIndex(c.history, starts); len(broken) != c.broken {
			t.Errorf("%s: %v, want %d", name, broken, c.broken)
		}
	}
}

// TestReadBelowCommitIndexIsReported: in shard 0, index 5 is committed at 10 s, and index 8 at 20
// s.
func TestReadBelowCommitIndexIsReported(t *testing.T) {
	committed := func(shard wire.Shard, at timeline.Time) uint64 {
		switch {
		case shard != 0 || at <= timeline.Time(10*time.Second):
			return 0
		case at <= timeline.Time(20*time.Second):
			return 5
		}
		return 8
	}
	read := func(consistency string, shard wire.Shard, index uint64, call time.Duration) lin.Operation {
		return lin.Operation{
			Kind:    lin.Get,
			Key:     "k",
			Outcome: lin.Applied,
			Input:   lin.Input{Consistency: consistency},
			Call:    int64(call),
			Return:  int64(call) + 1,
			Receipt: &lin.Receipt{Shard: uint32(shard), Index: index},
		}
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

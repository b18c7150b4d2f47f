package store

import (
	"fmt"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

func TestSplitInTheTable(t *testing.T) {
	m := started(t, Identity{Cluster: "c", ShardCount: 3, SlotFunction: LastByte})
	plan := func(parent wire.Shard, slots ...Slot) Command {
		return Command{Kind: CommandPlanSplit, Split: &Split{Parent: parent, Buckets: WholeSlots(slots...)}}
	}
	all := Command{Kind: CommandPlanSplit, Split: &Split{Parent: 2, Buckets: slotsOfShard(2, 3)}}
	advance := func(s wire.Shard, state SplitState) Command {
		return Command{Kind: CommandAdvanceSplit, Split: &Split{NewShard: s, State: state}}
	}
	register := func(s wire.Shard, name string) Command {
		return Command{Kind: CommandRegisterShard, Shard: s, Members: []Member{{ID: name}}}
	}
	steps := []struct {
		what    string
		command Command
		want    Result
		changes bool
	}{
		{"not given out yet", register(3, "n3"), Result{Code: IdentityMismatch, Epoch: 1}, false},
		{"parent registers", register(1, "n1"), Result{Code: OK, Epoch: 1}, true},
		{"no slot", plan(1), Result{Code: SplitRefused, Epoch: 1}, false},
		{"slot of another shard", plan(1, 1, 2), Result{Code: SplitRefused, Epoch: 1}, false},
		{"all slots", all, Result{Code: SplitRefused, Epoch: 1}, false},
		{"no such parent", plan(7, 1), Result{Code: SplitRefused, Epoch: 1}, false},
		{"no such split", advance(3, SplitHandedOver), Result{Code: SplitRefused, Epoch: 1}, false},
		{"a first shard", advance(2, SplitDone), Result{Code: SplitRefused, Epoch: 1}, false},
		{"planned", plan(1, 1, 4, 7), Result{Code: OK, Shard: 3, Epoch: 2}, true},
		{"parent is busy", plan(1, 10), Result{Code: SplitRefused, Epoch: 1}, false},
		{"another parent", plan(2, 2), Result{Code: OK, Shard: 4, Epoch: 3}, true},
		{"step left out", advance(3, SplitDone), Result{Code: SplitRefused, Epoch: 1}, false},
		{"reached already", advance(3, SplitPlanned), Result{Code: OK, Epoch: 1}, false},
		{"new shard registers early", register(4, "n4"), Result{Code: OK, Epoch: 1}, true},
		{"second first", advance(4, SplitHandedOver), Result{Code: OK, Epoch: 3}, true},
		{"handed over", advance(3, SplitHandedOver), Result{Code: OK, Epoch: 3}, true},
		{"handed over again", advance(3, SplitHandedOver), Result{Code: OK, Epoch: 3}, false},
		{"new shard is busy", plan(3, 1), Result{Code: SplitRefused, Epoch: 3}, false},
		{"done", advance(3, SplitDone), Result{Code: OK, Epoch: 3}, true},
		{"done again", advance(3, SplitDone), Result{Code: OK, Epoch: 3}, false},
		{"step back", advance(3, SplitHandedOver), Result{Code: OK, Epoch: 3}, false},
		{"the new shard splits", plan(3, 1), Result{Code: OK, Shard: 5, Epoch: 4}, true},
		{"the parent no longer has it", plan(1, 4), Result{Code: SplitRefused, Epoch: 3}, false},
	}
	for _, step := range steps {
		before, _ := m.View().Table()
		got := do(t, m, 1, step.command)[0]
		after, _ := m.View().Table()
		if got != step.want || after.Version-before.Version != map[bool]uint64{true: 1}[step.changes] {
			t.Errorf("%s: %+v, want %+v; version %d after %d", step.what, got, step.want, after.Version, before.Version)
		}
		m = restored(t, snapshotOf(t, m.View()))
	}
	table, _ := m.View().Table()
	want := []Split{
		{Parent: 2, NewShard: 4, Buckets: WholeSlots(2), Epoch: 3, State: SplitHandedOver},
		{Parent: 3, NewShard: 5, Buckets: WholeSlots(1), Epoch: 4, State: SplitPlanned},
	}
	if !slices.Equal(table.Splits, want) || table.Buckets[3] != WholeSlots(1, 4, 7) ||
		table.Buckets[4] != WholeSlots(2) || !CoversAllBuckets(table.Buckets) {
		t.Errorf("splits %+v, slots %v", table.Splits, table.Buckets)
	}
	if got := fmt.Sprint(table.Shards); got != "map[1:[{n1  }] 3:[{n1  }] 4:[{n4  }]]" {
		t.Errorf("members: %s", got)
	}
	other := started(t, Identity{Cluster: "c", Shard: 1, ShardCount: 3, SlotFunction: LastByte})
	for _, c := range []Command{plan(1, 1), advance(3, SplitHandedOver)} {
		if r := do(t, other, 1, c)[0]; r.Code != NotOwner {
			t.Errorf("at shard 1: %v", r.Code)
		}
	}
}

// TestAutomaticSplitNeedsTheTableThatItWasDecidedOn: its command may arrive late, or twice.
func TestAutomaticSplitNeedsTheTableThatItWasDecidedOn(t *testing.T) {
	table := initialTable(&Identity{ShardCount: 3, SlotFunction: LastByte})
	automatic := func(parent wire.Shard, epoch Epoch) Command {
		return Command{
			Kind:  CommandPlanAutomaticSplit,
			Split: &Split{Parent: parent, Buckets: WholeSlots(Slot(parent)), Epoch: epoch},
		}
	}
	turn := func(on bool) Command {
		return Command{Kind: CommandChangeSettings, Settings: &SettingsChange{AutoSplit: &on}}
	}
	for _, step := range []struct {
		what    string
		command Command
		want    Code
	}{
		{"turn off", turn(false), OK},
		{"while it is off", automatic(1, 1), SplitRefused},
		{"turn on", turn(true), OK},
		{"the first", automatic(1, 1), OK},
		{"beside the first", automatic(2, 1), SplitRefused},
		{"handed over", Command{Kind: CommandAdvanceSplit, Split: &Split{NewShard: 3, State: SplitHandedOver}}, OK},
		{"done", Command{Kind: CommandAdvanceSplit, Split: &Split{NewShard: 3, State: SplitDone}}, OK},
		{"decided before the first", automatic(2, 1), SplitRefused},
		{"decided after it", automatic(2, 2), OK},
	} {
		var r Result
		if table = table.apply(&step.command, 3, &r); r.Code != step.want {
			t.Errorf("%s: %v, want %v", step.what, r.Code, step.want)
		}
	}
}

func TestNumberOfShardsIsLimited(t *testing.T) {
	m := started(t, Identity{Cluster: "c", ShardCount: MaxShards - 1, SlotFunction: LastByte})
	for parent, want := range []Code{OK, SplitRefused} {
		split := &Split{Parent: wire.Shard(parent), Buckets: bucketRange(Slot(parent), 0, 9)}
		if r := do(t, m, 1, Command{Kind: CommandPlanSplit, Split: split})[0]; r.Code != want {
			t.Errorf("split of shard %d: %v", parent, r.Code)
		}
	}
}

package commitlog

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
	"github.com/kvorum/kvorum/store"
)

// twoShards replays the commands of shard 0, which owns the key "b", and of shard 1 with "a".
func twoShards(t *testing.T, commands ...[]store.Command) (replays []*Replay) {
	for shard, list := range commands {
		init := store.Command{
			Kind: store.CommandInit,
			Identity: &store.Identity{
				Cluster:      "c",
				Shard:        wire.Shard(shard),
				ShardCount:   2,
				SlotFunction: store.LastByte,
			},
		}
		data := store.AppendEntry(nil, store.Entry{Commands: append([]store.Command{init}, list...)})
		r, err := New(wire.Shard(shard), nil, []Entry{{Index: 2, Term: 1, Data: data}})
		if err := errors.Join(err, r.Difference); err != nil {
			t.Fatal(err)
		}
		replays = append(replays, r)
	}
	return replays
}

// wantError checks that an error contains a text; "" means that there is none.
func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("got %v, want %q", err, text)
	}
}

func TestTransactionsMustFollowOneDecision(t *testing.T) {
	a, b := []byte("a"), []byte("b")
	step := func(kind store.CommandKind, t store.Transaction) store.Command {
		return store.Command{Kind: kind, Key: b, Transaction: &t}
	}
	prepare := step(store.CommandPrepare, store.Transaction{Then: []store.Command{put("a", "1", store.Command{})}})
	mismatch := step(store.CommandPrepare, store.Transaction{
		Compare: []store.Comparison{{Kind: store.IsPresent, Key: a}},
	})
	commit := step(store.CommandCommit, store.Transaction{
		Decision: store.ExecuteThen,
		Deadline: 1,
		Keys:     [][]byte{b, a},
		Then:     []store.Command{put("b", "1", store.Command{})},
	})
	finish := step(store.CommandFinish, store.Transaction{Decision: store.ExecuteThen, Keys: [][]byte{a}})
	undo := step(store.CommandFinish, store.Transaction{Decision: store.Abort, Keys: [][]byte{a}})
	abort := step(store.CommandDecide, store.Transaction{Decision: store.Abort})
	forget := step(store.CommandForget, store.Transaction{})
	for want, logs := range map[string][][]store.Command{
		"": {{commit, forget, abort}, {prepare, finish, prepare, undo}},
		`"then", and key "a" is finished with "abort"`: {{commit}, {prepare, undo}},
		`none, and key "a" is finished with "then"`:    {{}, {prepare, finish}},
		"written after it was finished":                {{commit}, {prepare, finish, prepare, finish}},
		"decided twice":                                {{abort, forget, commit}, {prepare}},
		`key "a" was not prepared`:                     {{commit}, {}},
		"all comparisons held: false":                  {{commit}, {mismatch}},
	} {
		wantError(t, CheckTransactions(twoShards(t, logs...)), want)
	}
	shards := twoShards(t, []store.Command{commit}, []store.Command{prepare, finish})
	wantError(t, shards[0].Append([]Entry{
		{Index: 3, Term: 1, Data: store.AppendEntry(nil, store.Entry{Commands: []store.Command{forget}})},
	}), "")
	for want, times := range map[string][]int64{"": {2, 1}, "removed before shard 1": {1, 2}} {
		wantError(t, CheckForgetting(shards, func(shard wire.Shard, _ uint64) int64 { return times[shard] }), want)
	}
}

func TestSplitsMustFollowTheirPlan(t *testing.T) {
	step := func(kind store.CommandKind, slot store.Slot) store.Command {
		return store.Command{
			Kind: kind,
			Split: &store.Split{
				Parent:   1,
				NewShard: 2,
				Epoch:    2,
				Buckets:  store.WholeSlots(slot),
				State:    store.SplitHandedOver,
			},
		}
	}
	plan := step(store.CommandPlanSplit, 'a')
	advance := step(store.CommandAdvanceSplit, 'a')
	split := step(store.CommandSplit, 'a')
	for want, logs := range map[string][][]store.Command{
		"":                         {{plan, advance}, {split, split}},
		"has not handed them over": {{plan, advance}, {}},
		"shard 1, entry 2":         {{plan}, {step(store.CommandSplit, 'c')}},
		"shard 0, entry 2":         {{plan, step(store.CommandSplit, 'b')}, {split}},
	} {
		wantError(t, CheckSplits(twoShards(t, logs...)), want)
	}
}

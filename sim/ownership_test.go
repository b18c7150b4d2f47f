package sim

import (
	"errors"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/commitlog"
	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/store"
)

func TestRepliesAboutForeignSlotsAreReported(t *testing.T) {
	split := store.AppendEntry(nil, store.Entry{Commands: []store.Command{
		{Kind: store.CommandInit, Identity: &store.Identity{Cluster: "c", ShardCount: 2, SlotFunction: store.LastByte}},
		{Kind: store.CommandSplit, Split: &store.Split{NewShard: 2, Epoch: 2, Slots: store.SlotsOf(2)}},
	}})
	parent, err1 := commitlog.New(0, nil, []commitlog.Entry{{Index: 10, Term: 1, Data: split}})
	other, err2 := commitlog.New(1, nil, nil)
	child, err3 := commitlog.New(2, parent.Parts[2], nil)
	if err := errors.Join(err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	logs := committedLogs{{Replay: parent}, {Replay: other}, {Replay: child}}
	for _, c := range []struct {
		kind  lin.Kind
		shard uint32
		index uint64
		good  bool
	}{{lin.Get, 0, 9, true}, {lin.Get, 0, 10, false}, {lin.Put, 0, 10, true}, {lin.Put, 0, 11, false}, {lin.Get, 2, 1, true}, {lin.Put, 1, 5, false}} {
		op := lin.Operation{Kind: c.kind, Key: "\x02", Output: lin.Output{Result: lin.OK}, Receipt: &lin.Receipt{Shard: c.shard, Index: c.index}}
		if logs.mayAnswer(&op) != c.good {
			t.Errorf("%+v", c)
		}
	}
}

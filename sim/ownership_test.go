package sim

import (
	"slices"
	"testing"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/store"
)

// afterASplit has two shards, of which shard 0 has handed slot 2 to shard 2 at index 10.
func afterASplit(failed *[]string) *owners {
	o := newOwners(2, func(oracle, _ string) { *failed = append(*failed, oracle) })
	o.executed(0, 10, splitCommand(2, 2))
	return o
}

func splitCommand(to store.Shard, slots ...store.Slot) *store.Command {
	return &store.Command{Kind: store.CommandSplit, Split: &store.Split{NewShard: to, Slots: store.SlotsOf(slots...)}}
}

func TestCommandsInForeignSlotsAreReported(t *testing.T) {
	put := func(slot byte) *store.Command { return &store.Command{Kind: store.CommandPut, Key: []byte{slot}} }
	ofTransaction := func(kind store.CommandKind, t store.Transaction) *store.Command {
		return &store.Command{Kind: kind, Key: []byte{1}, Transaction: &t}
	}
	owned, oneOwner := []string{"slot-owned"}, []string{"slot-one-owner"}
	for name, c := range map[string]struct {
		shard   uint32
		command *store.Command
		want    []string
	}{
		"put in a slot that stayed":    {0, put(4), nil},
		"put at the new shard":         {2, put(2), nil},
		"put at the old shard":         {0, put(2), owned},
		"put at a shard without split": {3, put(2), owned},
		"prefix delete":                {0, &store.Command{Kind: store.CommandDeletePrefix, Deletion: &store.PrefixDeletion{Slots: store.SlotsOf(0, 2)}}, owned},
		"home key in another shard":    {0, ofTransaction(store.CommandPrepare, store.Transaction{Then: []store.Command{*put(4)}}), nil},
		"lock of a key that has moved": {0, ofTransaction(store.CommandPrepare, store.Transaction{Else: []store.Command{*put(2)}}), owned},
		"finish at the old shard":      {0, ofTransaction(store.CommandFinish, store.Transaction{Keys: [][]byte{{2}}}), owned},
		"the same split again":         {0, splitCommand(2, 2), nil},
		"a slot handed over twice":     {0, splitCommand(3, 2), oneOwner},
		"a slot of another shard":      {0, splitCommand(3, 1), oneOwner},
		"a shard made twice":           {1, splitCommand(2, 1), oneOwner},
	} {
		var failed []string
		if afterASplit(&failed).executed(c.shard, 11, c.command); !slices.Equal(failed, c.want) {
			t.Errorf("%s: %v failed, want %v", name, failed, c.want)
		}
	}
}

func TestShardMustClaimExactlyItsSlots(t *testing.T) {
	for claimed, wrong := range map[store.SlotSet]bool{store.SlotsOf(2): false, store.SlotsOf(2, 4): true, {}: true} {
		var failed []string
		if afterASplit(&failed).claims(2, 2, claimed); (len(failed) > 0) != wrong {
			t.Errorf("slots %s: %v failed", claimed, failed)
		}
	}
}

func TestRepliesAboutForeignSlotsAreReported(t *testing.T) {
	o := afterASplit(new([]string))
	for _, c := range []struct {
		kind  lin.Kind
		shard uint32
		index uint64
		good  bool
	}{{lin.Get, 0, 9, true}, {lin.Get, 0, 10, false}, {lin.Put, 0, 10, true}, {lin.Put, 0, 11, false}, {lin.Get, 2, 1, true}, {lin.Put, 1, 5, false}} {
		op := lin.Operation{Kind: c.kind, Key: "\x02", Output: lin.Output{Result: lin.OK}, Receipt: &lin.Receipt{Shard: c.shard, Index: c.index}}
		if o.mayAnswer(&op) != c.good {
			t.Errorf("%+v", c)
		}
	}
}

package sim

import (
	"fmt"
	"maps"
	"math"

	lin "github.com/kvorum/kvorum/linearizability"
	"github.com/kvorum/kvorum/sim/timeline"
	"github.com/kvorum/kvorum/store"
)

// owners says which shard owned which slot until which log index. It follows from the number of
// shards at the start and from the committed splits, and uses none of the store's rules for that.
type owners struct {
	// by shard and slot: the index of the split that took the slot away, stillOwned, or 0 if the
	// shard never had it. No slot comes back to a shard.
	until map[uint32]*[store.SlotCount]uint64
	fail  func(oracle, detail string)
}

const stillOwned = math.MaxUint64

func newOwners(shards int, fail func(oracle, detail string)) *owners {
	o := &owners{until: map[uint32]*[store.SlotCount]uint64{}, fail: fail}
	for shard := range shards {
		o.until[uint32(shard)] = new([store.SlotCount]uint64)
	}
	for slot := range store.SlotCount {
		o.until[uint32(slot%shards)][slot] = stillOwned
	}
	return o
}

// checkOwnership compares what the shards did, and what they replied, with the owners of the slots.
func (w *Simulation) checkOwnership() {
	if w.Nodes == 1 { // its log is not known
		return
	}
	o := newOwners(w.Shards, w.fail)
	parts := map[uint32]*store.Part{}
	for _, r := range w.replayShards() {
		if r.err != nil { // the oracle "commit log" reports it
			return
		}
		machine := store.New()
		if part := parts[uint32(r.shard)]; part != nil {
			machine = store.NewMachineFromPart(part)
		}
		o.followLog(r, machine)
		maps.Copy(parts, r.Parts)
	}
	for i := range w.history.ops {
		if op := &w.history.ops[i]; !o.mayAnswer(op) {
			w.failSince(timeline.Time(op.Return), "slot-owned", fmt.Sprintf("shard %d did not own the key at index %d: %s", op.Receipt.Shard, op.Receipt.Index, op))
		}
	}
}

// followLog executes a log that is known to be valid, and checks each step.
func (o *owners) followLog(r shardReplay, machine *store.Machine) {
	for _, e := range r.entries {
		if e.Type != 0 {
			continue
		}
		decoded, _ := store.DecodeEntry(e.Data)
		results, _ := machine.Apply(e.Index, e.Term, e.Data)
		for i, result := range results {
			if result.Code.Applied() && !result.Replayed {
				o.executed(uint32(r.shard), e.Index, &decoded.Commands[i])
			}
		}
		if _, known := machine.View().Identity(); known {
			o.claims(uint32(r.shard), e.Index, machine.View().Slots())
		}
	}
}

// lastIndex returns the value of until for a slot.
func (o *owners) lastIndex(shard uint32, slot store.Slot) uint64 {
	if o.until[shard] == nil {
		return 0
	}
	return o.until[shard][slot]
}

// executed checks a command that took effect.
func (o *owners) executed(shard uint32, index uint64, c *store.Command) {
	if c.Kind == store.CommandSplit {
		o.split(shard, index, c.Split)
		return
	}
	for slot := range slotsOf(c).All() {
		if o.lastIndex(shard, slot) != stillOwned {
			o.fail("slot-owned", fmt.Sprintf("shard %d, entry %d: a command of kind %d took effect in slot %d, which the shard does not own", shard, index, c.Kind, slot))
			return
		}
	}
}

func (o *owners) split(shard uint32, index uint64, s *store.Split) {
	to := uint32(s.NewShard)
	existed := o.until[to] != nil
	if !existed {
		o.until[to] = new([store.SlotCount]uint64)
	}
	for slot := range s.Slots.All() {
		switch owned := o.lastIndex(shard, slot) == stillOwned; {
		case owned && !existed:
			o.until[shard][slot], o.until[to][slot] = index, stillOwned
		case !owned && o.lastIndex(shard, slot) > 0 && o.lastIndex(to, slot) > 0: // the same split again
		default:
			o.fail("slot-one-owner", fmt.Sprintf("shard %d, entry %d: slot %d goes to shard %d. It was owned: %t; that shard existed: %t", shard, index, slot, to, owned, existed))
			return
		}
	}
}

// claims checks the slots that a shard believes to own after an entry.
func (o *owners) claims(shard uint32, index uint64, slots store.SlotSet) {
	for slot := range store.AllSlots().All() {
		if owned := o.lastIndex(shard, slot) == stillOwned; owned != slots.Has(slot) {
			o.fail("slot-one-owner", fmt.Sprintf("shard %d, entry %d: it claims slot %d: %t; it owns it: %t", shard, index, slot, !owned, owned))
			return
		}
	}
}

// mayAnswer reports whether the shard that answered an operation owned its key then. A write may
// have the index of the split, as it can come before the split in the same entry.
func (o *owners) mayAnswer(op *lin.Operation) bool {
	if op.Receipt == nil || op.Key == "" || op.Output.Result == "" {
		return true
	}
	last := o.lastIndex(op.Receipt.Shard, store.LastByte.Slot([]byte(op.Key)))
	return last > 0 && (op.Receipt.Index < last || op.Receipt.Index == last && op.Kind != lin.Get)
}

// slotsOf returns the slots in which a command reads or changes something.
func slotsOf(c *store.Command) (slots store.SlotSet) {
	if c.Deletion != nil {
		return c.Deletion.Slots
	}
	var keys [][]byte
	// in these two, Key is the home key, which may be in another shard
	if len(c.Key) > 0 && c.Kind != store.CommandPrepare && c.Kind != store.CommandFinish {
		keys = append(keys, c.Key)
	}
	if t := c.Transaction; t != nil {
		for _, comparison := range t.Compare {
			keys = append(keys, comparison.Key)
		}
		for _, operations := range [][]store.Command{t.Then, t.Else} {
			for i := range operations {
				keys = append(keys, operations[i].Key)
			}
		}
		if c.Kind == store.CommandFinish {
			keys = append(keys, t.Keys...)
		}
	}
	for _, key := range keys {
		slots.Add(store.LastByte.Slot(key))
	}
	return slots
}

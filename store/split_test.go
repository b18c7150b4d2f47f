package store

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/kvorum/kvorum/client/wire"
)

// slotsOfShard returns the slots that a shard owns when a cluster of so many shards is created.
func slotsOfShard(shard wire.Shard, shards int) BucketSet {
	var slots []Slot
	for s := int(shard); s < SlotCount; s += shards {
		slots = append(slots, Slot(s))
	}
	return WholeSlots(slots...)
}

func TestSplitIsRefused(t *testing.T) {
	// Shard 1 of 3 owns the slots 1, 4, 7 and so on since epoch 1, and has handed 7 to shard 5 at
	// epoch 4.
	tests := map[string]struct {
		split Split
		want  Code
	}{
		"good":                  {Split{NewShard: 6, Epoch: 5, Buckets: WholeSlots(1, 4)}, OK},
		"part of a slot":        {Split{NewShard: 6, Epoch: 5, Buckets: bucketRange(4, 9, 9)}, OK},
		"a bucket that is gone": {Split{NewShard: 6, Epoch: 5, Buckets: bucketRange(7, 9, 9)}, SplitRefused},
		"too many shards":       {Split{NewShard: MaxShards, Epoch: 5, Buckets: WholeSlots(1)}, SplitRefused},
		"repeated":              {Split{NewShard: 5, Epoch: 4, Buckets: WholeSlots(7)}, OK},
		"no slot":               {Split{NewShard: 6, Epoch: 5}, SplitRefused},
		"slot of another shard": {Split{NewShard: 6, Epoch: 5, Buckets: WholeSlots(1, 2)}, SplitRefused},
		"slot that is gone":     {Split{NewShard: 6, Epoch: 5, Buckets: WholeSlots(1, 7)}, SplitRefused},
		"all slots": {
			Split{NewShard: 6, Epoch: 9, Buckets: slotsOfShard(1, 3).Without(WholeSlots(7))}, SplitRefused,
		},
		"epoch of the slot":         {Split{NewShard: 6, Epoch: 1, Buckets: WholeSlots(1)}, SplitRefused},
		"to itself":                 {Split{NewShard: 1, Epoch: 5, Buckets: WholeSlots(1)}, SplitRefused},
		"to shard 0":                {Split{NewShard: 0, Epoch: 5, Buckets: WholeSlots(1)}, SplitRefused},
		"to a first shard":          {Split{NewShard: 2, Epoch: 5, Buckets: WholeSlots(1)}, SplitRefused},
		"repeated with more slots":  {Split{NewShard: 5, Epoch: 5, Buckets: WholeSlots(1, 7)}, SplitRefused},
		"repeated with other slots": {Split{NewShard: 5, Epoch: 5, Buckets: WholeSlots(1)}, SplitRefused},
		"repeated without slots":    {Split{NewShard: 5, Epoch: 5}, SplitRefused},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			m := started(t, Identity{Cluster: "c", Shard: 1, ShardCount: 3, SlotFunction: LastByte})
			if r := do(t, m, 1, put("\x07", "moves"), put("\x04", "stays"),
				splitting(5, 4, 7))[2]; r != (Result{Code: OK, Epoch: 4}) {
				t.Fatalf("first split: %+v", r)
			}
			idle := restored(t, snapshotOf(t, m.View()))
			do(t, idle, 1)
			r := do(t, m, 1, Command{Kind: CommandSplit, Split: &test.split})[0]
			changed := !bytes.Equal(snapshotOf(t, m.View()), snapshotOf(t, idle.View()))
			executed := test.want == OK && name != "repeated"
			if r.Code != test.want || changed != executed || (len(m.View().SplitSnapshots()) == 2) != executed {
				t.Errorf("%v; changed: %v, %d split snapshots", r.Code, changed, len(m.View().SplitSnapshots()))
			}
		})
	}
	if r := do(t, New(), 1, splitting(5, 4, 7))[0]; r.Code != Uninitialised {
		t.Errorf("before the init: %v", r.Code)
	}
}

// A split that comes again after the release of its split snapshot must not bring the split
// snapshot back: a replica made from it would not know what the new shard has written since.
func TestReleasedPartStaysAway(t *testing.T) {
	m := started(t, identity(LastByte))
	release := func(s wire.Shard) Command { return Command{Kind: CommandReleaseSplit, Split: &Split{NewShard: s}} }
	steps := []struct {
		command        Command
		want           Code
		splitSnapshots int
	}{
		{release(1), SplitRefused, 0},
		{splitting(1, 2, 'a'), OK, 1},
		{splitting(1, 2, 'a'), OK, 1},
		{splitting(2, 3, 'b', 'c'), OK, 2},
		{release(3), SplitRefused, 2},
		{release(1), OK, 1},
		{release(1), OK, 1},
		{splitting(1, 2, 'a'), OK, 1},
		{splitting(1, 5, 'a'), OK, 1},
		{release(2), OK, 0},
		{splitting(2, 3, 'b', 'c'), OK, 0},
		{splitting(2, 3, 'b'), SplitRefused, 0},
	}
	do(t, m, 1, put("a", "1"), put("b", "1"), put("d", "1"))
	for i, step := range steps {
		r := do(t, m, 1, step.command)[0]
		splitSnapshots := m.View().SplitSnapshots()
		if r.Code != step.want || len(splitSnapshots) != step.splitSnapshots ||
			(m.View().SplitSnapshotBytes() > 0) != (step.splitSnapshots > 0) {
			t.Errorf("step %d: %v, %d split snapshots with %d bytes",
				i, r.Code, len(splitSnapshots), m.View().SplitSnapshotBytes())
		}
		m = restored(t, snapshotOf(t, m.View()))
	}
	if m.View().Keys() != 1 {
		t.Errorf("%d keys are left", m.View().Keys())
	}
}

// The new shard goes on where the parent stopped.
func TestNewShardGoesOn(t *testing.T) {
	id := identity(LastByte)
	m := started(t, id)
	configure(m, "n1", "n2")
	do(t, m, 5000, put("a", "1"), put("b", "1"), put("a", "2").under("i"), put("xa", "1"), del("xa"))
	old := m.View()
	do(t, m, 7000, splitting(4, 9, 'a'))
	configure(m, "n2", "n3")
	do(t, m, 9000, put("b", "2"))

	child := m.View().SplitSnapshots()[0]
	if child.NewShard != 4 || child.Buckets != WholeSlots('a') || child.Epoch() != 9 || child.Index != 4 ||
		child.Term != 1 || fmt.Sprint(child.Members) != "[n1 n2]" {
		t.Errorf("split snapshot of shard %d, slots %v, epoch %d, index %d, term %d, members %v",
			child.NewShard, child.Buckets, child.Epoch(), child.Index, child.Term, child.Members)
	}
	b := NewFromSplitSnapshot(child)
	v := b.View()
	id.Shard = 4
	got, _ := v.Identity()
	if got != id || v.Index() != 1 || v.Term() != 1 || v.Epoch() != 9 || v.Elapsed() != 7000 ||
		fmt.Sprint(v.Configuration().Voters) != "[n1 n2]" {
		t.Errorf("identity %+v, index %d, term %d, epoch %d, %d ms, members %v",
			got, v.Index(), v.Term(), v.Epoch(), v.Elapsed(), v.Configuration().Voters)
	}
	if row, _ := v.Get([]byte("a")); string(row.Value) != "2" || row.Revision != 3 || row.Created != 1 ||
		v.SlotRevision('a') != 5 || v.Ownership().Since() != 9 {
		t.Errorf("row %+v, slot at revision %d", row, v.SlotRevision('a'))
	}
	// The first leader of the new shard has a term that the parent had, too. Its stopwatch begins
	// at 0, and all that it measures must count.
	results := do(t, b, 1000, put("a", "2").under("i"), put("a", "3"), put("b", "3"))
	want := []Result{
		{Code: Replaced, Slot: 'a', Revision: 3, Epoch: 9, Replayed: true, ReplayIndex: 1, ReplayTerm: 1},
		{Code: Replaced, Slot: 'a', Revision: 6, Epoch: 9}, {Code: NotOwner, Slot: 'b', Epoch: 9},
	}
	if !slices.Equal(results, want) || b.View().Elapsed() != 8000 {
		t.Errorf("results %+v, %d ms", results, b.View().Elapsed())
	}
	if row, _ := old.Get([]byte("a")); string(row.Value) != "2" || old.Keys() != 2 {
		t.Errorf("S1: a view from before the split has changed: %+v", row)
	}
}

// State machines that are made from one split snapshot share its memory, and must not see each
// other's writes.
func TestMachinesOfOnePartAreIndependent(t *testing.T) {
	m := started(t, identity(LastByte))
	var commands []Command
	for i := range 3000 {
		commands = append(commands, put(fmt.Sprint(i, "a"), "").under(fmt.Sprint("i", i)), put(fmt.Sprint(i, "c"), ""))
	}
	for i := range 13 { // all in one leaf, with space for another row
		commands = append(commands, put("b", "").under(fmt.Sprint("i", i)))
	}
	do(t, m, 1, commands...)
	do(t, m, 1, splitting(1, 2, 'a', 'b', 'c'))
	child := m.View().SplitSnapshots()[0]
	first := snapshotOf(t, child.view)
	machines := []*StateMachine{NewFromSplitSnapshot(child), NewFromSplitSnapshot(child), restored(t, first)}
	for round := range 1000 {
		for n, m := range machines {
			name := fmt.Sprint("machine ", n%2, round)
			commands := []Command{put(fmt.Sprint(round, "a"), name).under(name), del(fmt.Sprint(round+n%2, "c"))}
			if round == 0 {
				commands = append(commands, put("b", name).under(name))
			}
			do(t, m, 1, commands...)
		}
	}
	if !bytes.Equal(snapshotOf(t, child.view), first) {
		t.Error("S1: the split snapshot has changed")
	}
	if !bytes.Equal(snapshotOf(t, machines[0].View()), snapshotOf(t, machines[2].View())) {
		t.Error("a machine is not what its own writes have made of it")
	}
	for _, m := range machines[:2] {
		restored(t, snapshotOf(t, m.View())) // compares the digests with the rows
	}
}

func TestDigestCoversParts(t *testing.T) {
	digest := func(change func(p *SplitSnapshot)) Digest {
		m := started(t, identity(LastByte))
		do(t, m, 1, splitting(1, 2, 'a')) // without rows
		change(m.state.splitSnapshots[0])
		if m.state.splitSnapshots[0].NewShard == 0 {
			m.state.splitSnapshots = nil
		}
		do(t, m, 1)
		return m.View().Digest()
	}
	whole := digest(func(*SplitSnapshot) {})
	for name, change := range map[string]func(p *SplitSnapshot){
		"lost": func(p *SplitSnapshot) { p.NewShard = 0 }, "other index": func(p *SplitSnapshot) { p.Index++ },
		"other slots": func(p *SplitSnapshot) { p.Buckets = WholeSlots('a', 'b') },
	} {
		if digest(change) == whole {
			t.Errorf("%s: the digest is the same", name)
		}
	}
}

// Idempotency rows refer to the elapsed time of their shard: in a new shard it goes on.
func TestTimeGoesOnAfterASplit(t *testing.T) {
	m := started(t, identity(LastByte))
	do(t, m, 5000, splitting(1, 2, 'a'))
	child := NewFromSplitSnapshot(m.View().SplitSnapshots()[0])
	if at := child.View().Elapsed(); at != m.View().Elapsed() || at == 0 {
		t.Errorf("the new shard begins at %d ms, its parent is at %d ms", at, m.View().Elapsed())
	}
}

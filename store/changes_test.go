package store

import (
	"bytes"
	"fmt"
	"testing"
)

func allKeys() Keys { return Keys{IsPrefix: true} }

// TestChangesAreKeptWithinTheirBound: what is missing is not given, and a split snapshot goes on
// with what its parent kept.
func TestChangesAreKeptWithinTheirBound(t *testing.T) {
	m := started(t, identity(LastByte))
	m.KeepChanges(100_000)
	first := m.View()
	for i := range 50 {
		do(t, m, 1, put(fmt.Sprint(i, "a"), "x"), put(fmt.Sprint(i, "b"), "x"), put(fmt.Sprint(i, "c"), "x"))
	}
	changes, ok := m.View().ChangesSince(0, allKeys(), WholeSlots('a', 'b'))
	if !ok || len(changes) != 100 {
		t.Fatalf("%d changes, %v", len(changes), ok)
	}
	for i, c := range changes {
		if want := fmt.Sprint(i/2, string("ab"[i%2])); string(c.Key()) != want {
			t.Errorf("change %d is of %s, want %s", i, c.Key(), want)
		}
	}
	do(t, m, 1, splitting(7, 2, 'a'))
	child := NewFromSplitSnapshot(m.View().SplitSnapshots()[0])
	child.KeepChanges(100_000)
	do(t, child, 1, put("a", "new"))
	if changes, ok := child.View().ChangesSince(0, allKeys(), WholeSlots('a')); !ok || len(changes) != 51 ||
		string(changes[50].Key()) != "a" {
		t.Errorf("after a split: %d changes, %v", len(changes), ok)
	}
	middle := m.View()
	for i := range 1000 {
		do(t, m, 1, put(fmt.Sprint(i, "b"), "x"))
	}
	if m.changes.kept > 100_000 || m.changes.kept < 50_000 {
		t.Errorf("%d bytes are kept", m.changes.kept)
	}
	for name, of := range map[string]*View{"first": first, "middle": middle} {
		if _, ok := m.View().ChangesAfter(of); ok {
			t.Errorf("%s view: not all changes are there, and they are given", name)
		}
	}
	if _, ok := m.View().ChangesSince(middle.Revision(), allKeys(), WholeSlots('b')); ok {
		t.Error("position: not all changes are there, and they are given")
	}
}

// TestChangesBeforeASnapshotAreNotKnown: a replica that lags gets a snapshot, and then log entries
// again.
func TestChangesBeforeASnapshotAreNotKnown(t *testing.T) {
	m := started(t, identity(LastByte))
	do(t, m, 1, put("1a", "x"))
	leader := restored(t, snapshotOf(t, m.View()))
	before := m.View()
	do(t, leader, 2, put("2a", "x"))
	if err := m.Restore(bytes.NewReader(snapshotOf(t, leader.View()))); err != nil {
		t.Fatal(err)
	}
	do(t, m, 3, put("3a", "x"))
	if changes, ok := m.View().ChangesAfter(before); ok {
		t.Errorf("after a view: %d changes, want none, as one is not known", len(changes))
	}
	if changes, ok := m.View().ChangesSince(before.Revision(), allKeys(), WholeSlots('a')); ok {
		t.Errorf("since a position: %d changes, want none, as one is not known", len(changes))
	}
}

// Watchers get the changes between two views. They must be there, whatever was dropped meanwhile.
func TestLargeValuesLeaveAHistory(t *testing.T) {
	m := started(t, identity(LastByte))
	m.KeepChanges(8 << 20)
	large := string(make([]byte, 32<<10))
	views := []*View{m.View()}
	var deletes []Command
	for i := range 400 {
		do(t, m, 1, put("k", large), put(fmt.Sprint(i), large))
		views, deletes = append(views, m.View()), append(deletes, del(fmt.Sprint(i)))
		if _, ok := m.View().ChangesAfter(views[max(0, i-50)]); !ok {
			t.Fatalf("after %d entries, the last 5 MiB of changes are not kept", i+1)
		}
	}
	do(t, m, 1, deletes...)
	do(t, m, 1, put("k", "v"))
	if _, ok := m.View().ChangesAfter(views[len(views)-1]); !ok {
		t.Error("the changes of one large entry are not kept for a moment")
	}
	if do(t, m, 1, put("k", "v")); m.changes.kept > 8<<20 {
		t.Errorf("%d bytes are still kept", m.changes.kept)
	}
}

// TestLargeDeletionKeepsItsChanges: one entry may remove many times the bytes that are kept.
func TestLargeDeletionKeepsItsChanges(t *testing.T) {
	m := started(t, identity(LastByte))
	m.KeepChanges(1 << 20)
	for i := range 40 {
		do(t, m, 1, put(fmt.Sprint("large", i), string(make([]byte, 256<<10))))
	}
	before := m.View()
	do(t, m, 1, Command{
		Kind:     CommandDeletePrefix,
		Deletion: &PrefixDeletion{Prefix: "large", Buckets: before.Buckets()},
	})
	if changes, ok := m.View().ChangesAfter(before); !ok || len(changes) != 40 {
		t.Errorf("%d changes, %v", len(changes), ok)
	} else if changes[0].LacksOldValue() || !changes[39].LacksOldValue() {
		t.Error("the first change must have its old value, and the last one must say that it has none")
	}
	if m.changes.kept > recentChangesFactor<<20 {
		t.Errorf("%d bytes are still kept", m.changes.kept)
	}
}

func TestLargeChangeLeavesTheOldValuesOfOtherKeys(t *testing.T) {
	m := started(t, identity(LastByte))
	m.KeepChanges(64 << 10)
	large, small := string(make([]byte, 100_000)), string(make([]byte, 1000))
	do(t, m, 1, put("large", large), put("small", small))
	for round := range 20 {
		do(t, m, 1, put("large", large))
		before := m.View()
		do(t, m, 1, put("small", small))
		if changes, ok := m.View().ChangesAfter(before); !ok || changes[0].LacksOldValue() {
			t.Fatalf("round %d: the change of the small key is missing, or lacks its old value", round)
		}
	}
}

// Revisions count the changes of all slots, so their number says nothing about one slot.
func TestChangesOfAQuietSlotOutliveThoseOfOthers(t *testing.T) {
	m := started(t, identity(LastByte))
	m.KeepChanges(100_000)
	do(t, m, 1, put("watched:a", "x"))
	seen := m.View().Revision()
	for range 2000 {
		do(t, m, 1, put("other:b", "x"))
	}
	do(t, m, 1, del("watched:a"))
	changes, ok := m.View().ChangesSince(seen, Keys{Start: []byte("watched:"), IsPrefix: true}, AllBuckets())
	if !ok || len(changes) != 1 {
		t.Errorf("%d changes, %v", len(changes), ok)
	}
}

func TestPositionCoversNewShards(t *testing.T) {
	parent := started(t, identity(LastByte))
	do(t, parent, 1, put("a", ""), put("b", ""), put("c", ""), splitting(1, 2, 'a', 'b'))
	child := NewFromSplitSnapshot(parent.View().SplitSnapshots()[0])
	do(t, child, 1, put("a", ""), put("b", ""), splitting(2, 3, 'a'))
	last := NewFromSplitSnapshot(child.View().SplitSnapshots()[0])
	do(t, last, 1, put("a", ""), put("a", ""))
	view := restored(t, snapshotOf(t, last.View())).View() // the splits were at the revisions 3 and 5
	for name, test := range map[string]struct {
		position Position
		want     Revision // 0: refused
	}{
		"before the first split":  {Position{{0, 2}}, 2},
		"after the first split":   {Position{{0, 9}}, 3},
		"before the second split": {Position{{0, 9}, {1, 4}}, 4},
		"after the second split":  {Position{{0, 1}, {1, 9}}, 5},
		"named itself":            {Position{{0, 9}, {1, 9}, {2, 6}}, 6},
		"in the future":           {Position{{0, 1}, {2, 8}}, 0},
		"of other shards":         {Position{{3, 1}}, 0},
	} {
		if got, ok := view.SeenUpTo(test.position); ok != (test.want > 0) || (ok && got != test.want) {
			t.Errorf("%s: %d, %v", name, got, ok)
		}
	}
}

package store

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// isSkipped reports whether a watch of slot a could go on although no change was kept.
func isSkipped(v *View, after Revision, keys Keys) bool {
	without := *v
	without.changes = changeEnd{}
	_, complete := without.ChangesSince(after, keys, WholeSlots('a'))
	return complete
}

func TestOnlyUnchangedKeysAreSkipped(t *testing.T) {
	m := started(t, identity(LastByte))
	do(t, m, 1, put("quiet:1a", "x"), put("quiet:2a", "x"), del("quiet:2a"), put("stored:a", "x"),
		put("removed:a", "x"), put("session:5-a", "x"))
	position := m.View().Revision()
	do(t, m, 1, put("stored:a", "y"), del("removed:a"), put("brief:a", "x"), del("brief:a"))
	for i := range 2000 {
		key := fmt.Sprint("session:", i, "a")
		do(t, m, 1, put(key, "x"), del(key))
	}
	whole, fromSnapshot := m.View(), restored(t, snapshotOf(t, m.View())).View()
	do(t, m, 1, splitting(7, 2, 'a'))
	child := NewFromSplitSnapshot(m.View().SplitSnapshots()[0]).View()
	for start, want := range map[string]bool{
		"quiet:":      true,
		"quiet:1a":    true,
		"quiet:2a":    true,
		"settings:":   true,
		"session:5-a": true,
		"stored:":     false,
		"stored:a":    false,
		"removed:":    false,
		"removed:a":   false,
		"brief:":      false,
		"brief:a":     false,
		"session:":    false,
	} {
		keys := Keys{Start: []byte(start), IsPrefix: strings.HasSuffix(start, ":")}
		for name, v := range map[string]*View{
			"at first":         whole,
			"after a split":    child,
			"after a snapshot": fromSnapshot,
		} {
			if isSkipped(v, position, keys) != want {
				t.Errorf("%s %s: want skipped %t", start, name, want)
			}
		}
	}
}

// The summary has a bounded size. Above 64 groups of removed keys it joins groups, and so covers
// keys between them that never changed. A watch of those keys gets a gap, and misses no change.
func TestManyGroupsOfRemovedKeysCoverOtherKeys(t *testing.T) {
	for groups, wantCovered := range map[int]bool{64: false, 80: true} {
		var r removals
		for i := range 1000 * groups {
			r.add(fmt.Append([]byte{'g', byte(2 * (i % groups))}, ":", i), Revision(i+1))
		}
		isCovered := false
		for between := 1; between < 2*groups; between += 2 {
			isCovered = isCovered || r.mayHave(Keys{Start: []byte{'g', byte(between)}, IsPrefix: true}, 0)
		}
		if isCovered != wantCovered {
			t.Errorf("%d groups: a prefix between them is covered: %t", groups, isCovered)
		}
	}
}

func TestRemovedKeyOfADividedSlotIsNotSkipped(t *testing.T) {
	m, leaving := started(t, identity(LastByte)), BucketOf([]byte("2a"))
	do(t, m, 1, put("1a", "x"), put("2a", "x"))
	position := m.View().Revision()
	do(t, m, 1, del("1a"), del("2a"))
	do(t, m, 1, dividing(1, 2, BucketRange(leaving, leaving)))
	child := NewFromSplitSnapshot(m.View().SplitSnapshots()[0])
	for key, v := range map[string]*View{"1a": m.View(), "2a": child.View()} {
		if isSkipped(v, position, Keys{Start: []byte(key)}) {
			t.Errorf("a watch would miss the removal of %s", key)
		}
	}
}

func TestRestoredRowsAreNotSkipped(t *testing.T) {
	m := started(t, identity(LastByte))
	do(t, m, 1, put("a", "x"), del("a"))
	var positions []Revision
	for _, c := range []Command{
		{Kind: CommandPrepareRestore, BaseRevision: 100},
		{Kind: CommandRestore, Key: []byte("watched:a"), Revision: 1, BaseRevision: 100},
		put("other:a", "x"),
	} {
		positions = append(positions, m.View().Revision())
		do(t, m, 1, c)
	}
	for i, want := range []bool{false, false, true} {
		if isSkipped(m.View(), positions[i], Keys{Start: []byte("watched:a")}) != want {
			t.Errorf("position %d: want skipped %t", i, want)
		}
	}
}

func TestMergedRemovalsLoseNoKey(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var r removals
	var keys [][]byte
	for i := range 600 {
		keys = append(keys, fmt.Append(nil, strings.Repeat("k", random.IntN(3)*31), random.IntN(5000)))
		r.add(keys[i], Revision(i+1))
		for before, key := range keys {
			prefix := Keys{Start: key[:random.IntN(len(key)+1)], IsPrefix: true}
			if !r.mayHave(Keys{Start: key}, Revision(before)) || !r.mayHave(prefix, Revision(before)) {
				t.Fatalf("after %d removals, %q or its prefix %q is missing", i+1, key, prefix.Start)
			}
		}
	}
	if len(r.ranges) > maxRemovedRanges {
		t.Errorf("%d ranges are kept", len(r.ranges))
	}
}

func BenchmarkRemovalsAdd(b *testing.B) {
	var r removals
	keys := make([][]byte, 4096)
	for i := range keys {
		keys[i] = fmt.Append(nil, "session:", rand.Uint64())
	}
	for i := 0; b.Loop(); i++ {
		r.add(keys[i%len(keys)], Revision(i))
	}
}

package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"pgregory.net/rapid"
)

// variedIdentity has many shards: few slots, so small snapshots.
func variedIdentity() Identity {
	id := identity(LastByte)
	id.ShardCount = 64
	return id
}

// varied returns a state machine with everything that a snapshot can contain: slots that were never
// owned, are owned and were handed over, members, split snapshots, a table with unfinished splits,
// both kinds of rows, empty and large values, full frames.
func varied(tb testingT, large bool) *StateMachine {
	m := started(tb, variedIdentity())
	m.state.ownership = newOwnership(m.View().Buckets().Union(WholeSlots('b', 'c', 'd', 'e', 'f', 'z')), 1, nil)
	configure(m, "n1", "n2", "n3")
	do(tb, m, 1000, Command{
		Kind:    CommandRegisterShard,
		Shard:   1,
		Members: []Member{{"n", "p:1", "a:1"}, {"o", "p:2", "a:2"}},
	},
		put("b", "").under("i1"), put("xb", "value"), put("b", "two").under("i2"), del("absent b").under("i3"),
		put("\x00", "\x00"))
	do(tb, m, 1001, del("xb"), put("f", strings.Repeat("f", 200)), put("c", "moves").under("i1"),
		put("xc", "").under("i2"), del("xc"))
	do(tb, m, 1002, splitting(65, 2, 'c', 'd'), dividing(64, 3, WholeSlots(64).Union(bucketRange('f', 0, 9))),
		Command{Kind: CommandPlanSplit, Split: &Split{Parent: 0, Buckets: WholeSlots(0, 64)}},
		Command{Kind: CommandPlanSplit, Split: &Split{Parent: 1, Buckets: WholeSlots(1)}},
		Command{Kind: CommandAdvanceSplit, Split: &Split{NewShard: 64, State: SplitHandedOver}})
	if large {
		var commands []Command
		for i := range 3000 {
			commands = append(commands,
				put(fmt.Sprintf("%04dz", i), strings.Repeat("x", i%100)).under(fmt.Sprint("k", i)))
		}
		do(tb, m, 1002, append(commands, put("bigz", strings.Repeat("big", 1<<20)))...)
	}
	return m
}

func TestSnapshotRoundTrip(t *testing.T) {
	machines := map[string]*StateMachine{
		"new": New(), "initialised": started(t, identity(Hash)), "varied": varied(t, false), "large": varied(t, true),
	}
	uninitialised := New()
	do(t, uninitialised, 77, put("a", "1"))
	machines["uninitialised"] = uninitialised
	for name, m := range machines {
		t.Run(name, func(t *testing.T) {
			snapshot := snapshotOf(t, m.View())
			again := New()
			if err := again.Restore(iotest.HalfReader(bytes.NewReader(snapshot))); err != nil {
				t.Fatal(err)
			}
			if !bytes.Equal(snapshotOf(t, again.View()), snapshot) {
				t.Error("S4: restore and write do not give the same bytes")
			}
			v, w := m.View(), again.View()
			if v.Digest() != w.Digest() || v.Bytes() != w.Bytes() || v.Keys() != w.Keys() || v.Index() != w.Index() ||
				v.Elapsed() != w.Elapsed() {
				t.Errorf("restored %+v, was %+v", w.totals, v.totals)
			}
			for s := range SlotCount {
				if v.Buckets() != w.Buckets() || v.SlotRevision(Slot(s)) != w.SlotRevision(Slot(s)) {
					t.Errorf("slot %d differs", s)
				}
			}
			// Both must continue in the same way.
			r := do(t, m, 1e9, put("e", "1").under("i9"), del("f"))
			q := do(t, again, 1e9, put("e", "1").under("i9"), del("f"))
			if fmt.Sprint(r) != fmt.Sprint(q) || !bytes.Equal(snapshotOf(t, m.View()), snapshotOf(t, again.View())) {
				t.Error("the restored machine goes on differently")
			}
		})
	}
}

// A snapshot that is cut, changed at any byte or has something appended must leave the state
// machine unchanged.
func TestDamagedSnapshots(t *testing.T) {
	snapshot := snapshotOf(t, varied(t, false).View())
	m, twin := started(t, variedIdentity()), started(t, variedIdentity())
	before := m.View()
	refused := func(what string, at int, b []byte) {
		t.Helper()
		if err := m.Restore(bytes.NewReader(b)); !errors.Is(err, ErrSnapshot) {
			t.Fatalf("%s at %d of %d: %v", what, at, len(snapshot), err)
		}
		if m.View() != before {
			t.Fatalf("%s at %d: the machine has changed", what, at)
		}
	}
	damaged := bytes.Clone(snapshot)
	for i := range snapshot {
		refused("cut", i, snapshot[:i])
		flip := byte(1) << (i % 8)
		damaged[i] ^= flip
		refused("flipped", i, damaged)
		damaged[i] ^= flip
	}
	refused("longer", len(snapshot), append(bytes.Clone(snapshot), 0))
	refused("twice", len(snapshot), append(bytes.Clone(snapshot), snapshot...))
	for _, m := range []*StateMachine{m, twin} {
		do(t, m, 1, put("@", "1"))
	}
	if !bytes.Equal(snapshotOf(t, m.View()), snapshotOf(t, twin.View())) {
		t.Error("the machine has changed behind its view")
	}
	if err := m.Restore(bytes.NewReader(snapshot)); err != nil {
		t.Errorf("the undamaged snapshot: %v", err)
	}
}

// Their checksums are right, but their contents contradict each other.
func TestInconsistentSnapshotsAreRefused(t *testing.T) {
	forge := map[string]func(m *StateMachine){
		"row in the wrong slot": func(m *StateMachine) { forgeRow(m, "xa", 1, 1) },
		"row newer than slot":   func(m *StateMachine) { forgeRow(m, "xb", 9, 1) },
		"slot newer than shard": func(m *StateMachine) { m.state.revision = 1 },
		"row of a bucket that is gone": func(m *StateMachine) {
			m.state.ownership = m.state.ownership.after(handover{
				70, BucketRange(BucketOf([]byte("b")), BucketOf([]byte("b"))),
			})
		},
		"row with no revision":  func(m *StateMachine) { forgeRow(m, "xb", 0, 0) },
		"created after written": func(m *StateMachine) { forgeRow(m, "xb", 1, 2) },
		"row not in the digest": func(m *StateMachine) { addRow(m, "xb", 1, 1) },
		"digest of a slot":      func(m *StateMachine) { m.state.slots['b'].digest.low++ },
		"keys":                  func(m *StateMachine) { m.state.keys++ },
		"data bytes":            func(m *StateMachine) { m.state.dataBytes++ },
		"idempotency rows":      func(m *StateMachine) { m.state.idempotencyRows-- },
		"owned by two": func(m *StateMachine) {
			m.state.ownership.handovers[1].Buckets = WholeSlots('b')
		},
		"handed to nobody":                func(m *StateMachine) { m.state.ownership.handovers[0].NewShard = 0 },
		"split snapshot of another shard": func(m *StateMachine) { m.state.ownership.handovers[0].NewShard = 66 },
		"split snapshots out of order":    func(m *StateMachine) { slices.Reverse(m.state.splitSnapshots) },
		"split snapshot twice": func(m *StateMachine) {
			m.state.splitSnapshots[0] = m.state.splitSnapshots[1]
		},
		"rows in a moved slot": func(m *StateMachine) { m.state.slots['c'].revision = 1 },
		"split snapshot of another cluster": func(m *StateMachine) {
			m.state.splitSnapshots[0].view.identity = &Identity{
				Cluster:      "other",
				Shard:        64,
				ShardCount:   64,
				SlotFunction: LastByte,
			}
		},
		"no identity": func(m *StateMachine) {
			m.state.identity = nil
			m.state.table = nil
			m.state.splitSnapshots = nil
		},
		"bad identity": func(m *StateMachine) {
			m.state.identity = &Identity{Cluster: "c", ShardCount: 2, SlotFunction: 7}
		},
		"idempotency row with an unknown code": func(m *StateMachine) {
			m.state.slots['b'].idempotencyRows.get(idempotencyHash("i1"))[16] = 200
		},
		"idempotency rows out of order": func(m *StateMachine) {
			o := m.state.slots['b'].idempotencyRows.get(idempotencyHash("i1"))
			o[0] ^= 0xff
			m.state.slots['b'].idempotencyRows.root.rows = slices.Concat(o, o)
		},
	}
	for name, damage := range forge {
		t.Run(name, func(t *testing.T) {
			m := varied(t, false)
			damage(m)
			for s := range SlotCount {
				m.touch(Slot(s))
			}
			m.publish()
			if err := New().Restore(bytes.NewReader(snapshotOf(t, m.View()))); !errors.Is(err, ErrSnapshot) {
				t.Errorf("restore: %v", err)
			}
		})
	}
}

// forgeRow adds a row to slot b and updates everything that is computed from it.
func forgeRow(m *StateMachine, key string, revision, created Revision) {
	m.state.add(&m.state.slots['b'], addRow(m, key, revision, created))
}

func addRow(m *StateMachine, key string, revision, created Revision) row {
	r := newRow([]byte(key), nil, revision, created, 0, 0)
	*m.state.slots['b'].rows.locate([]byte(key)) = r
	return r
}

// This is S5 and guard G5.
func TestOlderSnapshotIsNotInstalled(t *testing.T) {
	m := varied(t, false)
	old := snapshotOf(t, m.View())
	if err := m.Restore(bytes.NewReader(old)); err != nil {
		t.Errorf("a snapshot of the same index: %v", err)
	}
	do(t, m, 2000, put("f", "newer"))
	before := m.View()
	if err := m.Restore(bytes.NewReader(old)); err != nil {
		t.Errorf("an older snapshot: %v", err)
	}
	if m.View() != before || do(t, m, 2000, put("f", "x"))[0].Revision != before.Revision()+1 {
		t.Error("an older snapshot was installed")
	}
	if err := m.Restore(bytes.NewReader(old[:len(old)-1])); !errors.Is(err, ErrSnapshot) {
		t.Errorf("an older, damaged snapshot: %v", err)
	}
	do(t, m, 2000, put("gone", "soon"))
	behind := restored(t, snapshotOf(t, m.View()))
	do(t, m, 2000, del("gone")) // a restore must remove what the newer snapshot does not have
	newer := snapshotOf(t, m.View())
	if err := behind.Restore(bytes.NewReader(newer)); err != nil || !bytes.Equal(snapshotOf(t, behind.View()), newer) {
		t.Errorf("a newer snapshot: %v", err)
	}
}

func TestSnapshotOfAnotherShardIsRefused(t *testing.T) {
	id := variedIdentity()
	id.Shard = 1
	m := started(t, id)
	before := m.View()
	err := m.Restore(bytes.NewReader(snapshotOf(t, varied(t, false).View())))
	if !errors.Is(err, ErrSnapshot) || m.View() != before {
		t.Errorf("restore: %v", err)
	}
}

func TestSnapshotErrors(t *testing.T) {
	broken := errors.New("broken pipe")
	v := varied(t, false).View()
	snapshot := snapshotOf(t, v)
	err := New().Restore(io.MultiReader(bytes.NewReader(snapshot[:100]), iotest.ErrReader(broken)))
	if !errors.Is(err, broken) {
		t.Errorf("restore: %v", err)
	}
	if err := New().Restore(io.MultiReader(bytes.NewReader(snapshot),
		iotest.ErrReader(broken))); !errors.Is(err, broken) {
		t.Errorf("restore, error in place of the end: %v", err)
	}
	for n := 0; n < len(snapshot); n += 97 {
		if err := v.WriteSnapshot(&limitedWriter{n, broken}); !errors.Is(err, broken) {
			t.Fatalf("write, error after %d bytes: %v", n, err)
		}
	}
	// A frame with a length of 4 GiB must not allocate more than the bytes that follow.
	lie := append(bytes.Clone(snapshot[:len(snapshotMagic)]), frameHeader, 0xff, 0xff, 0xff, 0xff)
	f := newFrameReader(bytes.NewReader(lie))
	if err := f.magic(); err != nil {
		t.Fatal(err)
	}
	if _, err := f.frame(frameHeader); !errors.Is(err, ErrSnapshot) || cap(f.b) > 4<<20 {
		t.Errorf("error %v, %d bytes taken", err, cap(f.b))
	}
}

type limitedWriter struct {
	left int
	err  error
}

func (w *limitedWriter) Write(b []byte) (int, error) {
	if w.left -= len(b); w.left < 0 {
		return 0, w.err
	}
	return len(b), nil
}

// This is S3: the way in which the rows were written must not matter.
func TestSameRowsSameDigest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		// Rows remember the order of writes by their revisions. So: the same writes, cut into
		// entries differently, at the same log time, with noise that leaves no row; one of the
		// state machines goes through a snapshot.
		var writes []Command
		for range rapid.IntRange(1, 80).Draw(t, "writes") {
			key := fmt.Sprintf("%d%c", rapid.IntRange(0, 5).Draw(t, "key"), pick(t, "last", 'a', 'b', 'c', 'd'))
			writes = append(writes, pick(t, "write", put(key, "x"), put(key, "y"), del(key)))
		}
		one := inRandomEntries(t, writes, rapid.Uint64().Draw(t, "entries 1"))
		two := inRandomEntries(t, writes, rapid.Uint64().Draw(t, "entries 2"))
		two = restored(t, snapshotOf(t, two.View()))
		if one.View().Digest() != two.View().Digest() {
			t.Fatalf("%v and %v", one.View().Digest(), two.View().Digest())
		}
		do(t, two, 5, put("extra a", ""))
		if one.View().Digest() == two.View().Digest() {
			t.Fatal("different rows, equal digests")
		}
		do(t, two, 5, del("extra a"))
		if one.View().Digest() != two.View().Digest() {
			t.Fatal("a row put and deleted has left something in the digest")
		}
	})
}

func inRandomEntries(tb testingT, writes []Command, seed uint64) *StateMachine {
	random := rand.New(rand.NewPCG(seed, 0))
	m := started(tb, identity(LastByte))
	var entry []Command
	for _, c := range writes {
		entry = append(entry, c)
		switch random.IntN(5) {
		case 0:
			entry = append(entry, del("nothing "+string(c.Key)), put("never", "").when(IfPresent, 0))
		case 1:
			do(tb, m, 5, entry...)
			entry = nil
		}
	}
	do(tb, m, 5, entry...)
	return m
}

// It must not matter how the state machines were used or read before.
func TestSameEntriesGiveSameSnapshot(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		one, two := New(), New()
		id := identity(Hash)
		id.WriterBytes, id.IdempotencyBytes = 1000, 1000
		for i, commands := range rapid.SliceOfN(rapid.SliceOfN(genCommand, 0, 20), 1, 8).Draw(t, "entries") {
			if i == 0 {
				commands = append([]Command{{Kind: CommandInit, Identity: &id}}, commands...)
			}
			e := AppendEntry(nil, Entry{Stopwatch: Reading{1, uint64(i) * idempotencyLifetime / 2}, Commands: commands})
			r, _ := one.Apply(uint64(i+1), 1, e)
			held := two.View()
			q, _ := two.Apply(uint64(i+1), 1, bytes.Clone(e))
			if rapid.Bool().Draw(t, "restart") {
				two = restored(t, snapshotOf(t, two.View()))
			}
			if !reflect.DeepEqual(r, q) || held == two.View() {
				t.Fatalf("entry %d: %v and %v", i, r, q)
			}
			if !bytes.Equal(snapshotOf(t, one.View()), snapshotOf(t, two.View())) {
				t.Fatalf("entry %d: snapshots differ", i)
			}
		}
	})
}

// The checksum of a frame does not show that another frame is missing, doubled or from another
// snapshot. The last frame must.
func TestMissingFramesAreFound(t *testing.T) {
	snapshot := snapshotOf(t, varied(t, false).View())
	end := len(snapshot) - frameHead - sha256.Size - checksumBytes
	snapshot[end+frameHead]++
	binary.BigEndian.PutUint32(snapshot[len(snapshot)-checksumBytes:],
		checksum(snapshot[end:len(snapshot)-checksumBytes]))
	if err := New().Restore(bytes.NewReader(snapshot)); !errors.Is(err, ErrSnapshot) {
		t.Errorf("restore: %v", err)
	}
}

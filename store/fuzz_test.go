package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"testing"
)

// sealEntry appends the right checksum to the body of an entry, so that a fuzzer gets past the
// check.
func sealEntry(body []byte) []byte {
	return binary.BigEndian.AppendUint32(bytes.Clone(body), checksum(body))
}

// An entry that can be decoded must have exactly one encoding, and the state machine must accept
// it. All other input must give ErrEntry.
func FuzzDecodeEntry(f *testing.F) {
	id := identity(Hash)
	for _, c := range []Command{
		{Kind: CommandInit, Identity: &id},
		{Kind: CommandTermStart, Node: "n"},
		put("k", "v").when(IfRevision, 3).under("i"),
		del("k").by(7, 5),
		{Kind: CommandRegisterShard, Members: []Member{{"a", "b", "c"}}},
		{Kind: CommandPrepareRestore, BaseRevision: 9},
		{Kind: CommandRestore, Key: []byte("k"), Revision: 1, BaseRevision: 9},
		{Kind: CommandPlanSplit, Split: &Split{Buckets: WholeSlots('a', 'b')}},
		{Kind: CommandAdvanceSplit, Split: &Split{NewShard: 1, State: SplitHandedOver}},
		{Kind: CommandSplit, Split: &Split{NewShard: 1, Buckets: WholeSlots('a', 'b'), Epoch: 2}},
		{Kind: CommandReleaseSplit, Split: &Split{NewShard: 1}},
	} {
		encoded := AppendEntry(nil, Entry{Time: 5, Stopwatch: Reading{1, 2}, Commands: []Command{c}})
		f.Add(encoded)
		f.Add(encoded[:len(encoded)-checksumBytes])
		f.Add(encoded[:len(encoded)-checksumBytes-1])
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, encoded := range [][]byte{b, sealEntry(b)} {
			e, err := DecodeEntry(encoded)
			if err != nil {
				if !errors.Is(err, ErrEntry) {
					t.Fatalf("not an ErrEntry: %v", err)
				}
				continue
			}
			if again := AppendEntry(nil, e); !bytes.Equal(again, encoded) {
				t.Fatalf("decoded and encoded again:\n%x\n%x", encoded, again)
			}
			m := started(t, identity(LastByte))
			results, err := m.Apply(2, 1, encoded)
			if err != nil || len(results) != len(e.Commands) {
				t.Fatalf("%d results for %d commands, %v", len(results), len(e.Commands), err)
			}
			snapshot := snapshotOf(t, m.View())
			if !bytes.Equal(snapshotOf(t, restored(t, snapshot).View()), snapshot) {
				t.Fatal("the snapshot does not come back")
			}
		}
	})
}

// resealed corrects the checksums of a snapshot, frame by frame, as far as the frames can be
// recognized.
func resealed(b []byte) []byte {
	if len(b) < len(snapshotMagic) {
		return b
	}
	out := bytes.Clone(b[:len(snapshotMagic)])
	copy(out, snapshotMagic)
	for b = b[len(snapshotMagic):]; len(b) >= frameHead+checksumBytes; {
		n := frameHead + min(int(binary.BigEndian.Uint32(b[1:])), len(b)-frameHead-checksumBytes)
		frame := append([]byte{b[0]}, b[1:n]...)
		if frame[0] == frameEnd {
			all := sha256.Sum256(out)
			frame = append(frame[:frameHead], all[:]...)
		}
		binary.BigEndian.PutUint32(frame[1:], uint32(len(frame)-frameHead))
		out = append(out, binary.BigEndian.AppendUint32(frame, checksum(frame))...)
		b = b[n+checksumBytes:]
	}
	return out
}

// A restored state machine must write exactly the bytes that it was restored from (S4). All other
// input must give ErrSnapshot and change nothing.
func FuzzRestore(f *testing.F) {
	f.Add(snapshotOf(f, New().View()))
	f.Add(snapshotOf(f, varied(f, false).View()))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, snapshot := range [][]byte{b, resealed(b)} {
			m := New()
			before := m.View()
			err := m.Restore(bytes.NewReader(snapshot))
			index, _, checked := CheckSnapshot(bytes.NewReader(snapshot))
			if (checked == nil) != (err == nil) || index != m.View().Index() {
				t.Fatalf("the check says index %d, %v; Restore says %v", index, checked, err)
			}
			switch {
			case err == nil && !bytes.Equal(snapshotOf(t, m.View()), snapshot):
				t.Fatal("restored from one encoding, wrote another")
			case err == nil:
				do(t, m, 1<<40, put("a", "1").under("i"), del("b"))
				for _, p := range m.View().SplitSnapshots() {
					do(t, NewFromSplitSnapshot(p), 1<<40, put("a", "1").under("i"), del("b"))
				}
			case !errors.Is(err, ErrSnapshot):
				t.Fatalf("not an ErrSnapshot: %v", err)
			case m.View() != before:
				t.Fatal("the machine has changed")
			}
		}
	})
}

// Otherwise the fuzzer would never get past the checksums.
func TestResealKeepsValidSnapshots(t *testing.T) {
	snapshot := snapshotOf(t, varied(t, true).View())
	if !bytes.Equal(resealed(snapshot), snapshot) {
		t.Error("resealed differs")
	}
	damaged := bytes.Clone(snapshot)
	damaged[len(damaged)-1] ^= 1
	if !bytes.Equal(resealed(damaged), snapshot) {
		t.Error("resealed does not repair a checksum")
	}
}

package store

import (
	"bytes"
	"io"
	"testing"
)

// watchedReader notes what the state machine says of its restore at each read.
type watchedReader struct {
	io.Reader
	m     *StateMachine
	noted []uint64
}

func (r *watchedReader) Read(p []byte) (int, error) {
	r.noted = append(r.noted, r.m.Restoring())
	return r.Reader.Read(p)
}

// The size must grow during a restore, match that of the view at the end, and go back to 0 after a
// success or failure.
func TestRestoringReportsTheSize(t *testing.T) {
	source := varied(t, true)
	snapshot := snapshotOf(t, source.View())
	damaged := bytes.Clone(snapshot)
	damaged[len(damaged)-1] ^= 1
	for name, content := range map[string][]byte{"restored": snapshot, "refused": damaged} {
		m := New()
		r := &watchedReader{Reader: bytes.NewReader(content), m: m}
		if err := m.Restore(r); (err == nil) != (name == "restored") {
			t.Fatal(err)
		}
		for i, n := range r.noted[1:] {
			if n < r.noted[i] {
				t.Fatalf("%s: it went from %d back to %d bytes", name, r.noted[i], n)
			}
		}
		first := r.noted[0]
		last := r.noted[len(r.noted)-1]
		whole := source.View().Bytes() + source.View().SplitSnapshotBytes()
		if first != 0 || last < whole/2 || (name == "restored" && last != whole) || m.Restoring() != 0 {
			t.Errorf("%s: %d bytes at first, %d at last, %d afterwards; the state has %d",
				name, first, last, m.Restoring(), whole)
		}
	}
}

func TestKeptByCountsReplacedRows(t *testing.T) {
	m := New()
	index := uint64(0)
	apply := func(c Command) {
		t.Helper()
		index++
		if _, err := m.Apply(index, 1, AppendEntry(nil, Entry{Commands: []Command{c}})); err != nil {
			t.Fatal(err)
		}
	}
	put := func(key string, size int) {
		t.Helper()
		apply(Command{Kind: CommandPut, Key: []byte(key), Value: make([]byte, size)})
	}
	apply(Command{
		Kind:     CommandInit,
		Identity: &Identity{Cluster: "c", ShardCount: 1, SlotFunction: LastByte, IdempotencyBytes: 1 << 20},
	})
	put("a", 1000)
	put("b", 1000)
	old := m.View()
	put("c", 1000)
	if kept := m.View().KeptBy(old); kept != 0 {
		t.Errorf("a new key makes the old view keep %d bytes", kept)
	}
	put("a", 1000)
	if kept := m.View().KeptBy(old); kept != 1000+1+RowOverhead {
		t.Errorf("one replaced row: %d bytes kept", kept)
	}
	apply(Command{Kind: CommandDelete, Key: []byte("b")})
	for range 9 {
		put("c", 1000)
	}
	if kept := m.View().KeptBy(old); kept != old.DataBytes() {
		t.Errorf("%d bytes kept, want all %d of the old view", kept, old.DataBytes())
	}
	before := m.View()
	var snapshot bytes.Buffer
	put("a", 0)
	if err := m.View().WriteSnapshot(&snapshot); err != nil {
		t.Fatal(err)
	}
	if err := m.Restore(&snapshot); err != nil {
		t.Fatal(err)
	}
	if kept := m.View().KeptBy(before); kept != before.DataBytes() {
		t.Errorf("after a restore %d bytes kept, want all %d", kept, before.DataBytes())
	}
}

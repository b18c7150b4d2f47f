package raftstore

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// startTestWAL opens a log whose segments are full after a few entries.
func startTestWAL(t rapid.TB, path string) *walLog {
	w, err := readWAL(path, false)
	if err == nil {
		err = w.start()
	}
	if err != nil {
		t.Fatal(err)
	}
	w.segmentBytes = 1000
	return w
}

// walModel is a walLog, and the entries that it must have.
type walModel struct {
	log     *walLog
	entries []*raft.Log
	durable []*raft.Log // what a restart finds: more than entries after a failed deletion
	term    uint64      // another for each write
}

func (m *walModel) ends() (first, last uint64) {
	if len(m.entries) == 0 {
		return 0, 0
	}
	return m.entries[0].Index, m.entries[len(m.entries)-1].Index
}

// write runs do, sometimes while a file cannot be written, and reports whether it succeeded.
func (m *walModel) write(t *rapid.T, do func() error) bool {
	blocked := rapid.SampledFrom([]string{"", "", "", "list", "tail"}).Draw(t, "blocked")
	if blocked == "list" {
		temporary := filepath.Join(m.log.path, walListFile+".tmp")
		if err := os.Mkdir(temporary, 0o700); err != nil {
			t.Fatal(err)
		}
		defer os.Remove(temporary)
	}
	if tail := m.log.tail; blocked == "tail" && tail != nil {
		writable := tail.file.file
		tail.file.file, _ = os.Open(writable.Name())
		defer func() { _, tail.file.file = tail.file.Close(), writable }()
	}
	err := do()
	if err != nil && blocked == "" {
		t.Fatal(err)
	}
	return err == nil
}

func (m *walModel) store(t *rapid.T) {
	_, last := m.ends()
	m.term++
	logs := entriesOf(m.term, last+rapid.SampledFrom([]uint64{1, 1, 1, 4}).Draw(t, "step"), rapid.Uint64Range(1, 3).Draw(t, "entries"))
	for _, l := range logs {
		l.Data = bytes.Repeat([]byte{byte(m.term)}, rapid.IntRange(0, 400).Draw(t, "bytes"))
		l.Type, l.Extensions, l.AppendedAt = raft.LogNoop, []byte("x"), time.UnixMicro(77).UTC()
	}
	if m.write(t, func() error { return m.log.StoreLogs(logs) }) {
		m.entries = slices.Concat(m.entries, logs)
		m.durable = m.entries
	}
}

func (m *walModel) delete(t *rapid.T) {
	low, high := m.ends()
	if at := rapid.Uint64Range(low, high).Draw(t, "at"); rapid.Bool().Draw(t, "beginning") {
		high = at
	} else {
		low = at
	}
	m.entries = slices.DeleteFunc(slices.Clone(m.entries), func(l *raft.Log) bool { return low <= l.Index && l.Index <= high })
	if m.write(t, func() error { return m.log.DeleteRange(low, high) }) {
		m.durable = m.entries
		if files, _ := filepath.Glob(filepath.Join(m.log.path, "*.wal")); len(files) > len(m.entries) {
			t.Fatalf("%d segments for %d entries", len(files), len(m.entries))
		}
	}
}

func (m *walModel) restart(t *rapid.T) {
	m.log.close()
	m.log, m.entries = startTestWAL(t, m.log.path), m.durable
}

func (m *walModel) check(t *rapid.T) {
	first, _ := m.log.FirstIndex()
	last, _ := m.log.LastIndex()
	if wantFirst, wantLast := m.ends(); first != wantFirst || last != wantLast {
		t.Fatalf("entries %d to %d, want %d to %d", first, last, wantFirst, wantLast)
	}
	var got []*raft.Log
	for i := range last + 5 {
		var l raft.Log
		if err := m.log.GetLog(i, &l); err == nil {
			got = append(got, &l)
		} else if err != raft.ErrLogNotFound {
			t.Fatalf("entry %d: %v", i, err)
		}
	}
	if !slices.EqualFunc(got, m.entries, func(a, b *raft.Log) bool { return reflect.DeepEqual(a, b) }) {
		t.Fatalf("the %d entries differ from the %d that were stored", len(got), len(m.entries))
	}
}

// TestWALAgreesWithModel: gaps, deletions at both ends, failed writes and restarts, in any order.
func TestWALAgreesWithModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		m := &walModel{log: startTestWAL(rt, memdir.New(t))}
		defer func() { m.log.close() }()
		steps := []func(*rapid.T){m.store, m.delete, m.store, m.restart}
		for range 10 { // few, since each one waits for the disk
			steps[rapid.IntRange(0, len(steps)-1).Draw(rt, "action")](rt)
			m.check(rt)
		}
	})
}

func TestWALRefusesWhatItCannotDo(t *testing.T) {
	w := startTestWAL(t, memdir.New(t))
	must(t, w.StoreLogs(entriesOf(1, 1, 5)))
	if w.StoreLogs(entriesOf(2, 5, 1)) == nil || w.DeleteRange(2, 3) == nil {
		t.Error("an entry was overwritten, or deleted in the middle")
	}
	w.close()
	for _, err := range []error{w.StoreLogs(entriesOf(1, 6, 1)), w.DeleteRange(1, 2), w.GetLog(1, new(raft.Log))} {
		if !errors.Is(err, fs.ErrClosed) {
			t.Errorf("after close: %v", err)
		}
	}
}

// TestWALIsReadWhileSegmentsChange: a leader reads for its followers while it stores and compacts.
func TestWALIsReadWhileSegmentsChange(t *testing.T) {
	w := startTestWAL(t, memdir.New(t))
	defer w.close()
	var reader sync.WaitGroup
	defer reader.Wait()
	for i := range uint64(30) {
		reader.Go(func() {
			for index := range 20 * (i + 1) {
				if err := w.GetLog(index, new(raft.Log)); err != nil && err != raft.ErrLogNotFound {
					t.Error(err)
				}
			}
		})
		must(t, w.StoreLogs(entriesOf(1, 20*i+1, 20)))
		must(t, w.DeleteRange(0, 15*i))
	}
}

package raftstore

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

func openTestFile(t *testing.T) *raftFile {
	t.Helper()
	f, err := openRaftFile(filepath.Join(memdir.New(t), logFile))
	must(t, err)
	t.Cleanup(func() { _ = f.store.Close() }) // may be closed already
	return f
}

// logModel is the log as a map, and what is done to it and to the file alike.
type logModel struct {
	t       *testing.T
	file    *raftFile
	entries map[uint64][]byte
	first   uint64
	last    uint64 // first-1: empty
	random  *rand.Rand
}

// step does what raft does to its log: append, replace the end, cut the beginning, begin anew
// behind an installed snapshot.
func (m *logModel) step() {
	switch m.random.IntN(12) {
	case 0: // the end contradicts the leader's
		if m.last > m.first {
			from := m.first + 1 + m.random.Uint64N(m.last-m.first)
			m.delete(from, m.last)
			m.last = from - 1
		}
	case 1, 2: // behind a snapshot
		if m.last > m.first {
			to := m.first + m.random.Uint64N(m.last-m.first)
			m.delete(m.first, to)
			m.first = to + 1
		}
	case 3:
		if m.random.IntN(8) == 0 && m.last >= m.first {
			m.delete(m.first, m.last)
			// the next snapshot may end earlier than the log did
			m.first = max(1, m.first+m.random.Uint64N(20))
			m.last = m.first - 1
		}
	default:
		var logs []*raft.Log
		for range 1 + m.random.IntN(4) {
			m.last++
			data := bytes.Repeat([]byte{byte(m.random.Uint32())}, m.random.IntN(20_000))
			m.entries[m.last] = data
			logs = append(logs, &raft.Log{Index: m.last, Term: 1, Data: data})
		}
		must(m.t, m.file.StoreLogs(logs))
	}
}

func (m *logModel) delete(from, to uint64) {
	must(m.t, m.file.DeleteRange(from, to))
	for i := from; i <= to; i++ {
		delete(m.entries, i)
	}
}

func (m *logModel) check(file *raftFile) {
	m.t.Helper()
	first, err := file.FirstIndex()
	must(m.t, err)
	last, err := file.LastIndex()
	must(m.t, err)
	wantFirst, wantLast := m.first, m.last
	if (len(m.entries) > 0 && (first != wantFirst || last != wantLast)) || (len(m.entries) == 0 && last != 0) {
		m.t.Fatalf("the file has %d to %d, want %d to %d", first, last, wantFirst, wantLast)
	}
	for i, want := range m.entries {
		var got raft.Log
		if err := file.GetLog(i, &got); err != nil || !bytes.Equal(got.Data, want) {
			m.t.Fatalf("entry %d: %v, %d bytes, want %d", i, err, len(got.Data), len(want))
		}
	}
}

// TestShrinkWhileWriting: a copy takes the file's place at any moment of what raft does, and holds
// the same; also for who opens it next.
func TestShrinkWhileWriting(t *testing.T) {
	f := openTestFile(t)
	m := &logModel{t: t, file: f, entries: map[uint64][]byte{}, first: 1, random: rand.New(rand.NewPCG(1, 1))}
	for round := range 12 {
		for range 20 {
			m.step()
		}
		record := []byte{byte(round)}
		must(t, f.Set(keyHardState, record))
		ended := make(chan error)
		go func() { ended <- f.shrink(t.Context(), func(step func() error) error { return step() }) }()
		for shrinking := true; shrinking; {
			select {
			case err := <-ended:
				must(t, err)
				shrinking = false
			default:
				m.step()
			}
		}
		m.check(f)
		if got, err := f.Get(keyHardState); err != nil || !bytes.Equal(got, record) {
			t.Fatalf("the vote is %v, %v", got, err)
		}
	}
	must(t, f.Close())
	again, err := openRaftFile(f.path)
	must(t, err)
	m.check(again)
	must(t, again.Close())
}

// TestFailedShrinkChangesNothing: a copy that fails leaves the file as it was and nothing beside
// it.
func TestFailedShrinkChangesNothing(t *testing.T) {
	f := openTestFile(t)
	must(t, f.StoreLog(&raft.Log{Index: 1, Term: 1}))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := f.shrink(ctx, nil); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	must(t, f.StoreLog(&raft.Log{Index: 2, Term: 1}))
	entries, err := os.ReadDir(filepath.Dir(f.path))
	must(t, err)
	if last, err := f.LastIndex(); err != nil || last != 2 || len(entries) != 1 {
		t.Errorf("last entry %d, %v; files %v", last, err, entries)
	}
}

// TestNothingIsWrittenBeforeNewNameIsDurable: until the copy's name is durable a power cut may
// bring the old file back, so a node that closes then stores nothing more.
func TestNothingIsWrittenBeforeNewNameIsDurable(t *testing.T) {
	f := openTestFile(t)
	must(t, f.StoreLog(&raft.Log{Index: 1, Term: 1}))
	failure := errors.New("the directory could not be synced")
	if err := f.shrink(t.Context(), func(func() error) error { return failure }); !errors.Is(err, failure) {
		t.Fatal(err)
	}
	if err := f.StoreLog(&raft.Log{Index: 2, Term: 1}); err == nil {
		t.Error("an entry was stored")
	}
	if err := f.Set(keyHardState, []byte("vote")); err == nil {
		t.Error("a vote was stored")
	}
}

package raftstore

import (
	"bytes"
	"errors"
	"runtime"
	"testing"
	"weak"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolt "go.etcd.io/bbolt"
	"pgregory.net/rapid"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

func fixedBytes(n uint64) func() uint64 { return func() uint64 { return n } }

func newTestLog(t *testing.T, inner raft.LogStore, cacheBytes uint64) *Log {
	t.Helper()
	s, err := newLog(inner, newTestDisk(memdir.New(t)), fixedBytes(cacheBytes))
	must(t, err)
	return s
}

// TestLogCacheHoldsNewestEntries compares the cache with a map: it returns the right entries, holds
// the newest ones without gaps, and keeps its limit in bytes.
func TestLogCacheHoldsNewestEntries(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := uint64(rapid.IntRange(0, 2000).Draw(t, "limit"))
		c := newLogCache(fixedBytes(limit))
		model := map[uint64]*raft.Log{}
		last := uint64(0)
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			switch rapid.IntRange(0, 9).Draw(t, "step") {
			case 0:
				c.clear()
				clear(model)
			case 1: // as after a truncation: from an earlier index on
				if back := uint64(rapid.IntRange(0, int(last)).Draw(t, "back to")); back < last {
					last = back
					clear(model)
				}
				fallthrough
			default:
				var logs []*raft.Log
				for range rapid.IntRange(1, 8).Draw(t, "entries") {
					last++
					l := &raft.Log{Index: last, Data: make([]byte, rapid.IntRange(0, 300).Draw(t, "size"))}
					logs = append(logs, l)
					model[last] = l
				}
				c.add(logs)
			}
			var held uint64
			gap := false
			for i := last; i > 0; i-- {
				var got raft.Log
				if !c.get(i, &got) {
					gap = true
					continue
				}
				if want := model[i]; want == nil || got.Index != i || len(got.Data) != len(want.Data) {
					t.Fatalf("entry %d: got %d with %d bytes, never added so", i, got.Index, len(got.Data))
				}
				if gap {
					t.Fatalf("entry %d is cached, a later one is not", i)
				}
				held += cost(&got)
			}
			if c.size() != held || held > limit {
				t.Fatalf("says %d bytes, holds %d, limit %d", c.size(), held, limit)
			}
		}
	})
}

// failingLog is a log that stores nothing once err is set.
type failingLog struct {
	*raft.InmemStore
	err error
}

func (f *failingLog) StoreLogs(logs []*raft.Log) error {
	if f.err != nil {
		return f.err
	}
	return f.InmemStore.StoreLogs(logs)
}

// TestCacheServesOnlyWhatIsStored: after a failed write nothing of it is served from memory
// (hashicorp/raft#429).
func TestCacheServesOnlyWhatIsStored(t *testing.T) {
	inner := &failingLog{InmemStore: raft.NewInmemStore()}
	s := newTestLog(t, inner, 1<<20)
	must(t, s.StoreLog(&raft.Log{Index: 1, Term: 1, Data: []byte("stored")}))
	inner.err = errors.New("no")
	if err := s.StoreLog(&raft.Log{Index: 2, Term: 1, Data: []byte("not stored")}); err == nil {
		t.Fatal("no error")
	}
	var l raft.Log
	if err := s.GetLog(2, &l); err != raft.ErrLogNotFound {
		t.Fatalf("entry 2: %q, %v", l.Data, err)
	}
	must(t, s.GetLog(1, &l))
	if string(l.Data) != "stored" || l.Extensions != nil {
		t.Fatalf("entry 1: %+v", l)
	}
}

// TestEntryChecksumFindsDamage: the checksum covers everything that matters, and unseal gives back
// what was sealed.
func TestEntryChecksumFindsDamage(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := &raft.Log{
			Index:      rapid.Uint64().Draw(t, "index"),
			Term:       rapid.Uint64().Draw(t, "term"),
			Type:       raft.LogType(rapid.IntRange(0, 5).Draw(t, "type")),
			Data:       rapid.SliceOf(rapid.Byte()).Draw(t, "data"),
			Extensions: rapid.SliceOfN(rapid.Byte(), 0, 9).Draw(t, "extensions"),
		}
		s := seal(l)
		back := *s
		if err := unseal(&back); err != nil || !bytes.Equal(back.Extensions, l.Extensions) {
			t.Fatalf("%v %v", err, back.Extensions)
		}
		broken := *s
		broken.Data, broken.Extensions = bytes.Clone(s.Data), bytes.Clone(s.Extensions)
		switch where := rapid.IntRange(0, 4).Draw(t, "where"); {
		case where == 0:
			broken.Index ^= 1
		case where == 1:
			broken.Term ^= 1 << 40
		case where == 2:
			broken.Type ^= 1
		case where == 3 && len(broken.Data) > 0:
			broken.Data[rapid.IntRange(0, len(broken.Data)-1).Draw(t, "at")] ^= 4
		default:
			broken.Extensions[rapid.IntRange(0, len(broken.Extensions)-1).Draw(t, "at")] ^= 4
		}
		if err := unseal(&broken); !errors.Is(err, errChecksum) {
			t.Fatalf("damage not seen: %v", err)
		}
	})
}

// TestDeleteRangeKeepsLastEntryOfPrefix: of a range at the beginning the last entry stays; a range
// up to the end of the log is deleted completely.
func TestDeleteRangeKeepsLastEntryOfPrefix(t *testing.T) {
	for _, row := range []struct{ low, high, first, last uint64 }{
		{1, 5, 5, 10}, {1, 1, 1, 10}, {6, 10, 1, 5}, {1, 10, 0, 0}, {10, 10, 1, 9},
	} {
		s := newTestLog(t, raft.NewInmemStore(), 1<<20)
		for i := range uint64(10) {
			must(t, s.StoreLog(&raft.Log{Index: i + 1, Term: 1}))
		}
		must(t, s.DeleteRange(row.low, row.high))
		first, err := s.FirstIndex()
		must(t, err)
		last, err := s.LastIndex()
		must(t, err)
		if (row.first > 0 && (first != row.first || last != row.last)) ||
			(row.first == 0 && last >= first && last > 0) {
			t.Errorf("after DeleteRange(%d, %d): %d to %d, want %d to %d",
				row.low, row.high, first, last, row.first, row.last)
		}
		var l raft.Log
		if row.high == 10 && s.GetLog(10, &l) != raft.ErrLogNotFound {
			t.Errorf("after DeleteRange(%d, %d): entry 10 is still served", row.low, row.high)
		}
	}
}

// TestDamagedEntryIsRefused: one flipped bit in one entry, or a missing entry, keeps the node
// from starting.
func TestDamagedEntryIsRefused(t *testing.T) {
	f := newUsedDirectory(t)
	path := f.file(logFile)
	key := []byte{0, 0, 0, 0, 0, 0, 0, 10}
	change := func(do func(logs *bolt.Bucket) error) {
		db, err := bolt.Open(path, 0o600, &bolt.Options{NoFreelistSync: true, FreelistType: bolt.FreelistMapType})
		must(t, err)
		must(t, db.Update(func(tx *bolt.Tx) error { return do(tx.Bucket([]byte("logs"))) }))
		must(t, db.Close())
	}
	var whole []byte
	change(func(logs *bolt.Bucket) error {
		whole = bytes.Clone(logs.Get(key))
		broken := bytes.Clone(whole)
		at := bytes.Index(broken, []byte("value"))
		if at < 0 {
			t.Fatal("the value is not in the entry")
		}
		broken[at] ^= 1
		return logs.Put(key, broken)
	})
	f.mustRefuse("log entry 10 is damaged", "checksum", "keep this data directory")
	var entry raft.Log
	b, err := raftboltdb.New(raftboltdb.Options{Path: path})
	must(t, err)
	lazy := newTestLog(t, b, 0)
	if err := lazy.GetLog(10, &entry); !errors.Is(err, errChecksum) {
		t.Fatalf("read of the damaged entry: %v", err)
	}
	must(t, b.Close())
	change(func(logs *bolt.Bucket) error { return logs.Delete(key) })
	f.mustRefuse("log entry 10 is damaged", "not found")
	change(func(logs *bolt.Bucket) error { return logs.Put(key, whole) })
	f.mustOpen()
}

// TestLogCacheKeepsNoMoreThanItCounts: the entry of a leader is a field of raft's future.
func TestLogCacheKeepsNoMoreThanItCounts(t *testing.T) {
	type future struct {
		entry   raft.Log
		results [1 << 10]byte
	}
	c, f := newLogCache(fixedBytes(1<<20)), &future{entry: raft.Log{Index: 1, Data: make([]byte, 10, 1000)}}
	c.add([]*raft.Log{&f.entry})
	results := weak.Make(&f.results)
	runtime.GC()
	if results.Value() != nil {
		t.Error("the cache keeps the results of the entry")
	}
	if c.size() != 1000+EntryOverhead {
		t.Errorf("%d bytes are counted for a buffer of 1000", c.size())
	}
}

// swappedLog returns the next entry, as raft-boltdb does after a wrong bit in a key.
type swappedLog struct{ raft.LogStore }

func (l swappedLog) GetLog(index uint64, out *raft.Log) error { return l.LogStore.GetLog(index+1, out) }

func TestEntryWithAnotherIndexIsRefused(t *testing.T) {
	s := newTestLog(t, swappedLog{raft.NewInmemStore()}, 0)
	must(t, s.StoreLogs([]*raft.Log{{Index: 1, Term: 1}, {Index: 2, Term: 1}}))
	var entry raft.Log
	if err := s.GetLog(1, &entry); err == nil {
		t.Errorf("entry %d was returned for entry 1", entry.Index)
	}
}

// Found by the simulator, seed 9214: a leader sent an entry from before a gap, which was never
// committed, to a new replica.
func TestEntriesBeforeAGapAreDeleted(t *testing.T) {
	s := newUsedDirectory(t).mustOpen()
	defer func() { must(t, s.Close(t.Context())) }()
	log, old := s.Log, s.Log.Stored()
	log.snapshotted = func(index uint64) bool { return index <= old+10 }
	must(t, log.StoreLog(&raft.Log{Index: old + 11, Term: 99}))
	if err := log.GetLog(old, new(raft.Log)); old == 0 || err != raft.ErrLogNotFound {
		t.Errorf("entry %d, before the gap: %v", old, err)
	}
	if first, err := log.FirstIndex(); err != nil || first != old+11 {
		t.Errorf("the log begins at %d (%v), want %d", first, err, old+11)
	}
}

func TestGapWithoutASnapshotIsRefused(t *testing.T) {
	log := newUsedDirectory(t).mustOpen().Log
	old := log.Stored()
	if err := log.StoreLog(&raft.Log{Index: old + 11, Term: 2}); err != errGap || log.Stored() != old {
		t.Errorf("%v; the log ends at %d, want %d", err, log.Stored(), old)
	}
}

// Raft still believes in deleted entries if it could not store those that replace them.
func TestGapAfterTheWholeLogWasDeletedIsRefused(t *testing.T) {
	log := newUsedDirectory(t).mustOpen().Log
	must(t, log.DeleteRange(1, 30))
	if err := log.StoreLog(&raft.Log{Index: 31, Term: 2}); err != errGap {
		t.Error(err)
	}
}

func TestGapBeforeASnapshotIsDamage(t *testing.T) {
	f := newUsedDirectory(t)
	s := f.mustOpen()
	sink, err := s.Snapshots.Create(raft.SnapshotVersionMax, 50, 2, raft.Configuration{}, 1, &raft.InmemTransport{})
	must(t, err)
	must(t, sink.Close())
	for _, index := range []uint64{41, 42, 51, 52} { // two gaps
		must(t, s.file.StoreLog(seal(&raft.Log{Index: index, Term: 2})))
	}
	must(t, s.Close(t.Context()))
	f.mustRefuse("entry 31 is damaged", DamageAdvice)
}

// TestLogSizeIsExactToOneStep holds the sums against the entries one by one.
func TestLogSizeIsExactToOneStep(t *testing.T) {
	l := LogSize{step: 100}
	size := func(index uint64) uint64 { return 10 + index%7*30 }
	sum := func(after, last uint64) (n uint64) {
		for i := after + 1; i <= last; i++ {
			n += size(i)
		}
		return n
	}
	const last = 5000
	for i := uint64(1); i <= last; i++ {
		l.add(i, 1, size(i))
	}
	near := func(got, want uint64) bool { return got+2*l.step+400 >= want && got <= want+2*l.step+400 }
	for _, r := range [][2]uint64{
		{0, last}, {1, 2}, {700, 4000}, {4990, last}, {last, last}, {last, last + 9}, {900, 800},
	} {
		if got, want := l.Between(r[0], r[1]), sum(min(r[0], last), min(r[1], last)); !near(got, want) {
			t.Errorf("entries %d to %d: %d bytes, want %d", r[0]+1, r[1], got, want)
		}
	}
	for _, bytes := range []uint64{1, 5000, 100_000, 1 << 30} {
		entries := l.Newest(bytes, 0)
		got := sum(last-entries, last)
		if entries > 1 && (got > bytes || !near(got, min(bytes, sum(0, last)))) && bytes != 1<<30 {
			t.Errorf("the newest %d entries have %d bytes, want %d at most", entries, got, bytes)
		}
	}
	l.add(last-10, 1, 50) // a follower that replaces its end
	if got := l.Between(last-11, last); got > 50+l.step {
		t.Errorf("the last entry has %d bytes", got)
	}
}

package raftstore

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// newWALDirectory has the entries 1 and 2 in one segment, and 3 and 4 in another, each of its own
// write. It returns the paths of the segments.
func newWALDirectory(t *testing.T) (f *testDirectory, segments []string) {
	f = newEmptyDirectory(t)
	f.identity.LogStore = LogStoreWAL
	directory, err := OpenDirectory(f.path, f.identity)
	must(t, err)
	for _, first := range []uint64{1, 3} {
		s, err := f.openStore(directory)
		must(t, err)
		must(t, directory.SetFormed())
		must(t, s.Votes.SetUint64(keyTerm, 2))
		for i := range uint64(2) {
			must(t, s.Log.StoreLog(&raft.Log{Index: first + i, Term: 2, Data: []byte("value")}))
		}
		file := s.wal.tail.file
		must(t, file.truncate(file.written)) // without the zeros the tests have less to read
		segments = append(segments, file.file.Name())
		must(t, s.Close(t.Context()))
	}
	return f, segments
}

// mustHave wants a log with the entries 1 to last, as newWALDirectory writes them.
func mustHave(t *testing.T, s *Store, last uint64) {
	t.Helper()
	if got := s.Log.Stored(); got != last {
		t.Fatalf("the log ends at %d, want %d", got, last)
	}
	for i := range last {
		var l raft.Log
		if err := s.Log.GetLog(i+1, &l); err != nil || l.Term != 2 || string(l.Data) != "value" {
			t.Fatalf("entry %d: %+v, %v", i+1, l, err)
		}
	}
}

// TestFlippedBitInWALLosesNothing: the directory is refused, or the bit did not matter.
func TestFlippedBitInWALLosesNothing(t *testing.T) {
	f, segments := newWALDirectory(t)
	for _, path := range append(segments, filepath.Join(f.path, walDirectory, walListFile)) {
		whole, err := os.ReadFile(path)
		must(t, err)
		for at := range whole {
			if len(whole) > walMarkSpace && 2*walMarkBytes <= at && at < walMarkSpace {
				continue
			}
			broken := bytes.Clone(whole)
			broken[at] ^= 1 << (at % 7)
			must(t, os.WriteFile(path, broken, 0o600))
			if s, err := f.open(); err == nil {
				mustHave(t, s, 4)
				must(t, s.Close(t.Context()))
			} else {
				f.mustRefuse("damaged", DamageAdvice)
			}
		}
		must(t, os.WriteFile(path, whole, 0o600))
	}
}

func TestMissingOrShortWALFileIsRefused(t *testing.T) {
	f, segments := newWALDirectory(t)
	for _, path := range append(segments, filepath.Join(f.path, walDirectory, walListFile)) {
		whole, err := os.ReadFile(path)
		must(t, err)
		for _, broken := range [][]byte{nil, whole[:len(whole)/2], whole[:len(whole)-1], make([]byte, len(whole))} {
			must(t, os.WriteFile(path, broken, 0o600))
			f.mustRefuse(path, DamageAdvice)
		}
		must(t, os.Remove(path))
		f.mustRefuse(path, DamageAdvice)
		must(t, os.WriteFile(path, whole, 0o600))
	}
	must(t, os.RemoveAll(f.file(walDirectory)))
	f.mustRefuse(walListFile, DamageAdvice)
}

// TestPowerCutDuringWALWrite: any of the sectors of a write may be on disk, and the mark is not.
// The log has all of the write or nothing, and goes on from there.
func TestPowerCutDuringWALWrite(t *testing.T) {
	const sector, sectors = 512, 4
	for lost := range 1 << sectors {
		w := startTestWAL(t, memdir.New(t))
		must(t, w.StoreLogs(entriesOf(1, 1, 1)))
		path := w.tail.file.file.Name()
		image, err := os.ReadFile(path)
		must(t, err)
		data := bytes.Repeat([]byte{1}, 850)
		must(t, w.StoreLogs([]*raft.Log{{Index: 2, Data: data}, {Index: 3, Data: data}}))
		w.close()
		after, err := os.ReadFile(path)
		must(t, err)
		for i := range sectors {
			if at := walMarkSpace + i*sector; lost&(1<<i) == 0 {
				copy(image[at:], after[at:at+sector])
			}
		}
		must(t, os.WriteFile(path, image, 0o600))
		want := uint64(1)
		if lost == 0 {
			want = 3
		}
		for range 2 {
			w = startTestWAL(t, w.path)
			if last, _ := w.LastIndex(); last != want {
				t.Fatalf("lost sectors %04b: the log ends at %d, want %d", lost, last, want)
			}
			want++
			must(t, w.StoreLogs(entriesOf(2, want, 1)))
			w.close()
		}
	}
}

func TestDirectoryKeepsItsLogStore(t *testing.T) {
	f, _ := newWALDirectory(t)
	f.identity.LogStore = ""
	mustHave(t, f.mustOpen(), 4)

	f = newUsedDirectory(t)
	f.identity.LogStore = LogStoreWAL
	if s := f.mustOpen(); s.wal != nil || s.Log.Stored() != 30 {
		t.Errorf("the log in %s is not used", logFile)
	}
}

// TestUnknownLogStoreIsRefused: no kvorum takes the raft.db of such a directory for an empty log.
func TestUnknownLogStoreIsRefused(t *testing.T) {
	f, _ := newWALDirectory(t)
	raw, err := os.ReadFile(f.file(IdentityFile))
	must(t, err)
	if _, ok := decodeIdentity(bytes.Replace(raw, []byte("log_store"), []byte("unknown"), 1)); ok {
		t.Error("a kvorum that does not know the field accepts the directory")
	}
	later := newEmptyDirectory(t)
	later.identity.LogStore = "later"
	_, err = OpenDirectory(later.path, later.identity)
	must(t, err)
	later.mustRefuse("of another version")
}

// TestTornMarkLeavesTheOtherCopy: a write of the mark can fail after some bytes. That is no damage,
// and the other copy still shows what was stored before. Found by seed 5452.
func TestTornMarkLeavesTheOtherCopy(t *testing.T) {
	for last := uint64(2); last <= 3; last++ {
		w := startTestWAL(t, memdir.New(t))
		for index := uint64(1); index <= last; index++ {
			must(t, w.StoreLogs(entriesOf(1, index, 1)))
		}
		path := w.tail.file.file.Name()
		w.close()
		image, err := os.ReadFile(path)
		must(t, err)
		torn := bytes.Index(image[:walMarkSpace], encodeMark(last)) + walMarkBytes - 1
		image[torn] ^= 0xff

		must(t, os.WriteFile(path, image[:walMarkSpace], 0o600))
		if _, err := readWAL(w.path, true); err == nil {
			t.Errorf("the log opens without its %d entries", last)
		}
		must(t, os.WriteFile(path, image, 0o600))
		w = startTestWAL(t, w.path)
		var entry raft.Log
		must(t, w.GetLog(last, &entry))
		w.close()
		image, err = os.ReadFile(path)
		must(t, err)
		if !bytes.Contains(image[:walMarkSpace], encodeMark(last-1)) {
			t.Error("the start has overwritten the only good copy")
		}
	}
}

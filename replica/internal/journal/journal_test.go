package journal

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// fill appends so many frames of one block.
func fill(t tester, log *Log, frames int) {
	for range frames {
		must(t, log.StoreLogs(newEntries(log.span().last+1, 1, 1, 1000)))
	}
}

func TestDamageIsRefusedOrHarmless(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		fill(t, n.logs[0], 27)
		<-time.After(markAfterIdle + 1)
		want := termsOf(t, n.logs[0])
		n.crash(true)
		whole := bytes.Clone(n.durable)
		for name, damage := range map[string]func(at int){
			"bit":       func(at int) { n.cached[at] ^= 4 },
			"zeros":     func(at int) { clear(n.cached[at:min(at+3*block, len(whole))]) },
			"truncated": func(at int) { n.cached = n.cached[:at] },
		} {
			for at := range whole {
				if (at%block > 70 || name != "bit") && at%512 != 0 {
					continue
				}
				n.cached = append(n.cached[:0], whole...)
				damage(at)
				if err := n.start(); !errors.Is(err, ErrDamaged) {
					if err != nil || !maps.Equal(termsOf(t, n.logs[0]), want) {
						t.Fatalf("%s at byte %d: the log has changed (%v)", name, at, err)
					}
					n.crash(false)
				}
			}
		}
	})
}

// newFullRing has one free block. A checkpoint has ended, but no frame names the new tail yet.
func newFullRing(t *testing.T) *testNode {
	n := newTestNode(t)
	j, log := n.journal, n.logs[0]
	fill(t, log, 12)
	synctest.Wait()
	log.stream.archiving.Lock() // delays the second checkpoint
	for j.head+block < j.last.tail+MinBytes {
		fill(t, log, 1)
	}
	log.stream.archiving.Unlock()
	synctest.Wait()
	return n
}

func TestJ4TornFrameDoesNotOverwriteTheOldTail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFullRing(t)
		log := n.logs[0]
		n.faults = []fault{losesFirstHalf}
		_ = log.StoreLogs(newEntries(log.span().last+1, 1, 1, block+1000))
		n.crash(true)
		must(t, n.start())
		n.crash(false)
	})
}

// In a full ring, the block after the last frame is free only once that frame is durable (J4).
func TestPowerLossWhileAFullRingStarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newFullRing(t)
		n.faults = []fault{isOnlyCached} // the empty frame that names the new tail
		_ = n.logs[0].DeleteRange(1, 1)
		n.crash(false)
		n.beforeIO = func() { n.faults = []fault{losesFirstHalf} }
		_ = n.start()
		n.crash(true)
		n.beforeIO = nil
		must(t, n.start())
		n.crash(false)
	})
}

func TestOtherVersionIsRefused(t *testing.T) {
	n := newTestNode(t)
	n.crash(false)
	n.cached[len(magic)-1]++
	putChecksum(n.cached[:len(magic)+16])
	if err := n.start(); err != ErrVersion {
		t.Error(err)
	}
}

func TestMarkIsWrittenUnderLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		n.beforeIO = func() { <-time.After(markAfterIdle * 3 / 4) }
		for range 25 {
			must(t, n.logs[0].StoreLogs(newEntries(1, 1, 1, 0)))
		}
		n.crash(true)
		if mark := number(n.durable[markOffset:], 1); mark < 15*block {
			t.Errorf("the mark is at block %d of 26", mark/block)
		}
	})
}

func TestDamageOfARunningJournalIsNotMoved(t *testing.T) {
	n := newTestNode(t)
	fill(t, n.logs[0], 1)
	n.locked(func() { n.cached[ringOffset+block+200]++ })
	if err := n.logs[0].Close(); err == nil || n.journal.Damage() == nil || len(n.archives[0].entries) > 0 {
		t.Errorf("error %v, damage %v, %d entries moved", err, n.journal.Damage(), len(n.archives[0].entries))
	}
}

func TestWaitingLogsShareOneWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, disk := newTestNode(t), make(chan struct{})
		n.beforeIO = func() { <-disk }
		var writers sync.WaitGroup
		for id := range uint64(6) {
			log, err := n.journal.Open(id+2, func() (Archive, error) { return n.archives[0], nil })
			must(t, err)
			writers.Go(func() { fill(t, log, 1) })
		}
		synctest.Wait()
		close(disk)
		writers.Wait()
		if frames := len(n.journal.positions) - 1; frames != 2 {
			t.Errorf("%d frames, want one for the first log and one for all others", frames)
		}
	})
}

func TestEntryIsOverwrittenWhileItIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		fill(t, n.logs[0], 1)
		var hasBegun atomic.Bool
		n.beforeIO = func() {
			if !hasBegun.Swap(true) {
				must(t, n.logs[1].StoreLogs(newEntries(1, 2, 1, 0)))
				for range 40 {
					must(t, n.logs[1].StoreLogs(newEntries(1, 2, 1, 2000)))
				}
			}
		}
		termsOf(t, n.logs[0])
	})
}

func TestDeletedEntriesNeverReachTheArchive(t *testing.T) {
	n := newTestNode(t)
	for range 20 {
		fill(t, n.logs[0], 4)
		must(t, n.logs[0].DeleteRange(1, n.logs[0].span().last-1))
	}
	if n.crash(false); len(n.archives[0].entries) > 0 {
		t.Errorf("%d entries were moved", len(n.archives[0].entries))
	}
}

func TestOldEntriesAreDeletedInPieces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for deleted, want := range map[uint64]int{64: 1, 900: 15, 9000: maxPieces} {
			n := newTestNode(t)
			must(t, n.logs[0].StoreLogs(newEntries(1, 1, 10_000, 0)))
			must(t, n.logs[0].DeleteRange(1, deleted))
			n.faults = make([]fault, 100) // counts the writes
			must(t, n.logs[0].Trim())
			pieces, first := 100-len(n.faults), n.archives[0].edge(slices.Min)
			if pieces != want || first != deleted+1 {
				t.Errorf("%d entries: %d pieces, want %d; the archive begins at %d", deleted, pieces, want, first)
			}
		}
	})
}

func openRealFile(t testing.TB, size uint64) File {
	var content bytes.Buffer
	path := filepath.Join(t.TempDir(), "journal")
	must(t, errors.Join(Format(&content, size), os.WriteFile(path, content.Bytes(), 0o600)))
	file, err := OpenFile(path)
	must(t, err)
	return file
}

func openRealLog(t testing.TB, file File) *Log {
	j, err := Load(file, nil)
	must(t, err)
	must(t, j.Start())
	t.Cleanup(func() { must(t, j.Close(false)) })
	log, err := j.Open(1, func() (Archive, error) { return newTestNode(t).archives[0], nil })
	must(t, err)
	return log
}

func TestRealFileWithAndWithoutDirectIO(t *testing.T) {
	for _, isRefused := range []bool{false, true} {
		file := openRealFile(t, MinBytes)
		if isRefused { // O_DIRECT answers an unaligned write as a file system without it does
			_, err := file.WriteAt([]byte{0}, markOffset+1)
			must(t, err)
		}
		log := openRealLog(t, file)
		for index := range uint64(40) {
			want := raft.Log{
				Index:      index + 1,
				Term:       index,
				Type:       raft.LogNoop,
				Data:       make([]byte, 5000),
				Extensions: []byte("e"),
				AppendedAt: time.Unix(7, 8),
			}
			var got raft.Log
			must(t, errors.Join(log.StoreLog(&want), log.GetLog(want.Index, &got)))
			if !reflect.DeepEqual(got, want) {
				t.Fatalf("entry %d has changed", want.Index)
			}
		}
	}
}

// FuzzLoad gives its frame the right checksums, so that the records are decoded.
func FuzzLoad(f *testing.F) {
	f.Add(uint64(block), uint64(0), record{1, span{1, 2}, newEntries(1, 1, 2, 3)}.appendTo(nil))
	f.Fuzz(func(t *testing.T, position, tail uint64, records []byte) {
		n := newTestNode(t)
		n.crash(false)
		frame{
			n.journal.ID(), position, tail, uint32(len(records)), checksum(records),
		}.encode(n.cached[ringOffset+block:])
		copy(n.cached[ringOffset+block+frameHead:], records)
		if err := n.start(); !errors.Is(err, ErrDamaged) {
			must(t, err)
			must(t, errors.Join(n.logs[0].Close(), n.logs[1].Close(), n.journal.Close(false)))
		}
	})
}

func BenchmarkAppend(b *testing.B) {
	log, entries := openRealLog(b, openRealFile(b, 64<<20)), newEntries(1, 1, 1, 10_000)
	for b.Loop() {
		must(b, log.StoreLogs(entries))
	}
}

func TestReadOverwritesOnlyTheGivenEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t)
		defer n.crash(false)
		l := n.logs[0]
		must(t, l.StoreLogs([]*raft.Log{{Index: 1, Data: []byte("one")}, {Index: 2, Data: []byte("two")}}))
		log, err := l.journal.Read(l.stream.id, l.older)
		must(t, err)
		var first, second raft.Log
		must(t, log.GetLog(1, &first))
		allocations := testing.AllocsPerRun(10, func() { must(t, log.GetLog(2, &second)) })
		if string(first.Data)+string(second.Data) != "onetwo" || allocations > 0 {
			t.Errorf("%q and %q with %v allocations", first.Data, second.Data, allocations)
		}
	})
}

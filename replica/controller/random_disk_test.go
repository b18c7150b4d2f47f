package controller

import (
	"errors"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/internal/await"
	"github.com/kvorum/kvorum/replica/internal/journal"
)

const (
	sectorBytes        = 512 // a power loss keeps or loses a sector as a whole
	journalBlockBytes  = 4096
	journalHeaderBytes = 2 * journalBlockBytes
)

// faultyDisk is the disk of one process. Its faults affect the writes of the journal and of votes.
// Checkpoints are refused too, once the disk watchdog has seen a failed write.
type faultyDisk struct {
	directory string
	latency   atomic.Int64 // of each write, in nanoseconds
	gate      gate
	writing   await.Broadcast // fires when a write of the journal begins
	// onWrite is called with the range of bytes of each write of the journal.
	onWrite func(from, to int64)

	mu sync.Mutex
	// unsynced has the durable content of each block of the journal whose last write is in progress
	// or has failed, by offset. The file has the new content, as the page cache would.
	unsynced map[int64][]byte
}

// awaitSync waits as long as a sync takes, and returns the result of the sync.
func (d *faultyDisk) awaitSync() error {
	time.Sleep(time.Duration(d.latency.Load()))
	return d.gate.pass()
}

// fail makes all further writes fail. It also makes the watchdog's probe fail, by putting a
// directory in the place of the probe's file.
func (d *faultyDisk) fail(err error) error {
	d.gate.fail(err)
	return os.MkdirAll(filepath.Join(d.directory, "reserve.tmp", "obstacle"), 0o700)
}

// repair ends all faults. Writes that hang still fail if the disk was failing.
func (d *faultyDisk) repair() error {
	d.gate.release()
	synctest.Wait()
	d.gate.fail(nil)
	return os.RemoveAll(filepath.Join(d.directory, "reserve.tmp"))
}

func (d *faultyDisk) hasReserve() bool {
	_, err := os.Stat(filepath.Join(d.directory, "reserve"))
	return err == nil
}

// copyTo returns a disk without faults that has the current files. The next process gets such a
// copy, because the goroutines of a crashed process cannot be killed, and go on writing.
func (d *faultyDisk) copyTo(directory string) (*faultyDisk, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := &faultyDisk{directory: directory, unsynced: maps.Clone(d.unsynced)}
	if err := os.CopyFS(directory, os.DirFS(d.directory)); err != nil {
		return nil, err
	}
	return next, next.repair()
}

// losePower gives none, some or all of the unsynced sectors their durable content back.
func (d *faultyDisk) losePower(r *rand.Rand) (err error) {
	file, err := os.OpenFile(filepath.Join(d.directory, "journal"), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	lostShare := pickOne(r, 0, 0.1, 0.5, 1)
	for offset, durable := range d.unsynced {
		for at := 0; at < len(durable) && err == nil; at += sectorBytes {
			if r.Float64() < lostShare {
				_, err = file.WriteAt(durable[at:at+sectorBytes], offset+int64(at))
			}
		}
	}
	clear(d.unsynced)
	return errors.Join(err, file.Close())
}

func (d *faultyDisk) openJournal(path string) (journal.File, error) {
	file, err := journal.OpenFile(path)
	return faultyJournalFile{file, d}, err
}

type faultyJournalFile struct {
	journal.File
	disk *faultyDisk
}

func (f faultyJournalFile) WriteAt(b []byte, offset int64) (int, error) {
	end := offset + int64(len(b))
	f.disk.onWrite(offset, end)
	if err := f.writeUnsynced(b, offset); err != nil {
		return 0, err
	}
	f.disk.writing.Fire()
	if err := f.disk.awaitSync(); err != nil {
		return 0, err
	}
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	maps.DeleteFunc(f.disk.unsynced, func(at int64, _ []byte) bool { return offset <= at && at < end })
	return len(b), nil
}

func (f faultyJournalFile) writeUnsynced(b []byte, offset int64) error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	before := make([]byte, len(b))
	if _, err := f.ReadAt(before, offset); err != nil {
		return err
	}
	for at := 0; at < len(b); at += journalBlockBytes {
		if f.disk.unsynced[offset+int64(at)] == nil {
			f.disk.unsynced[offset+int64(at)] = before[at : at+journalBlockBytes]
		}
	}
	_, err := f.File.WriteAt(b, offset)
	return err
}

// faultyVotes stores the term and the vote on a faultyDisk.
type faultyVotes struct {
	raft.StableStore
	disk *faultyDisk
	seen *eventCounts
}

func (v faultyVotes) Set(key, value []byte) error {
	err := v.disk.awaitSync()
	if errors.Is(err, syscall.ENOSPC) && !v.disk.hasReserve() {
		v.seen.add(limitDiskReserve)
		err = nil // the vote fits into the space of the deleted reserve
	}
	if err != nil {
		return err
	}
	return v.StableStore.Set(key, value)
}

package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolt "go.etcd.io/bbolt"
)

// raftFile is raft.db, the file that holds the log, term and vote. It wraps raft-boltdb's store so
// that shrink can replace the file with a smaller copy while raft is using it. That is necessary
// because a bbolt file never shrinks.
//
// If a writing method returns nil, the change is on disk. If it returns an error, the change is
// either completely in the file or not at all.
//
// At every moment, even after a power loss, the file named raft.db contains everything that was
// written. The copy is renamed only when it is complete, and no further write happens until the
// rename is durable.
type raftFile struct {
	path string
	busy chan struct{} // holds a value while the file is being copied, and forever after Close

	writing sync.Mutex // held by every write, and during the final step of a copy
	// changed is the lowest index that was stored or truncated since the copy began. It is guarded
	// by writing.
	changed uint64
	// hasFailed is true if the last write has failed: see reopenAfterFailure. It is guarded by
	// writing.
	hasFailed bool

	reading sync.RWMutex // read-locked by reads; replacing store requires both this lock and writing
	store   *raftboltdb.BoltStore

	damaged atomic.Pointer[error]       // see guarded
	opened  atomic.Pointer[fs.FileInfo] // identifies the file that store has open; nil while shrink replaces the file
}

func openRaftFile(path string) (*raftFile, error) {
	if err := os.Remove(path + copySuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		// A crash during shrink has left a copy behind, and it cannot be removed.
		return nil, err
	}
	store, err := openBolt(path)
	if err != nil {
		return nil, err
	}
	f := &raftFile{path: path, busy: make(chan struct{}, 1), store: store}
	f.noteOpened()
	return f, nil
}

func openBolt(path string) (*raftboltdb.BoltStore, error) {
	store, err := raftboltdb.New(raftboltdb.Options{
		Path: path,
		BoltOptions: &bolt.Options{
			Timeout: time.Second, // how long to wait if another process holds the file's lock
			// Without this option, every commit would write the whole free list.
			NoFreelistSync: true,
			FreelistType:   bolt.FreelistMapType, // the other type is slow with many free pages
		},
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return store, nil
}

// Close waits for any copy in progress, and closes the store. A damaged file is left open.
func (f *raftFile) Close() error {
	f.busy <- struct{}{}
	if f.damage() != nil {
		return nil // after a panic, bbolt's Close could wait forever for one of its own locks
	}
	f.reading.RLock()
	defer f.reading.RUnlock()
	return f.store.Close()
}

// read calls ask with the current store.
func read[T any](f *raftFile, ask func(*raftboltdb.BoltStore) (T, error)) (answer T, err error) {
	f.reading.RLock()
	defer f.reading.RUnlock()
	err = f.guarded(func() (err error) {
		answer, err = ask(f.store)
		return err
	})
	return answer, err
}

// FirstIndex implements raft.LogStore.
func (f *raftFile) FirstIndex() (uint64, error) { return read(f, (*raftboltdb.BoltStore).FirstIndex) }

// LastIndex implements raft.LogStore.
func (f *raftFile) LastIndex() (uint64, error) { return read(f, (*raftboltdb.BoltStore).LastIndex) }

// GetLog implements raft.LogStore.
func (f *raftFile) GetLog(index uint64, out *raft.Log) error {
	f.reading.RLock()
	defer f.reading.RUnlock()
	return f.guarded(func() error { return f.store.GetLog(index, out) })
}

// StoreLog implements raft.LogStore.
func (f *raftFile) StoreLog(l *raft.Log) error { return f.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (f *raftFile) StoreLogs(logs []*raft.Log) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	if len(logs) > 0 {
		f.changed = min(f.changed, logs[0].Index)
	}
	return f.write(func() error { return f.store.StoreLogs(logs) })
}

// DeleteRange implements raft.LogStore.
func (f *raftFile) DeleteRange(low, high uint64) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	first, err := f.FirstIndex()
	if err != nil {
		return err
	}
	// A deletion at the beginning need not be recorded, because raftFile.complete trims the
	// beginning of the copy anyway.
	if low > first {
		f.changed = min(f.changed, low)
	}
	return f.write(func() error { return f.store.DeleteRange(low, high) })
}

// Set implements raft.StableStore.
func (f *raftFile) Set(key, value []byte) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.write(func() error { return f.store.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (f *raftFile) SetUint64(key []byte, value uint64) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.write(func() error { return f.store.SetUint64(key, value) })
}

// Get implements raft.StableStore.
func (f *raftFile) Get(key []byte) ([]byte, error) {
	return read(f, func(s *raftboltdb.BoltStore) ([]byte, error) { return s.Get(key) })
}

// GetUint64 implements raft.StableStore.
func (f *raftFile) GetUint64(key []byte) (uint64, error) {
	return read(f, func(s *raftboltdb.BoltStore) (uint64, error) { return s.GetUint64(key) })
}

// Sync makes the content of the file durable, including the effects of writes that returned an
// error.
func (f *raftFile) Sync() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.store.Sync()
}

// size is the size of the file in bytes.
func (f *raftFile) size() (int64, error) {
	info, err := os.Stat(f.path)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

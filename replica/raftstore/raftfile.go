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

// raftFile is the file of log, term and vote: raft-boltdb's store, on a file that shrink can
// replace by a smaller copy while raft uses it. A bbolt file never gets smaller by itself.
//
// When a method that writes returns nil, the change is on disk. When it returns an error, the
// change may be in the file or not, but never a part of it.
//
// Everything that was written is in the file with the name raft.db at any moment, also after a
// power cut: the copy gets the name when it is complete, and nothing more is written until the new
// name is durable.
type raftFile struct {
	path string
	busy chan struct{} // has a token while the file is being copied, and once it is closed

	writing sync.Mutex // held by every write, and by the end of a copy
	// guarded by writing: the lowest index that was stored or truncated since the copy was begun
	changed uint64
	// guarded by writing: see reopenAfterFailure
	hasFailed bool

	reading sync.RWMutex // held by reads; locked, together with writing, while store changes
	store   *raftboltdb.BoltStore

	damaged atomic.Pointer[error]       // see guarded
	opened  atomic.Pointer[fs.FileInfo] // of the file of store; nil while shrink replaces it
}

func openRaftFile(path string) (*raftFile, error) {
	if err := os.Remove(path + copySuffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
		// left by a crash while copying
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
			Timeout: time.Second, // another process holds the file's lock
			// otherwise every commit writes the whole free list
			NoFreelistSync: true,
			FreelistType:   bolt.FreelistMapType, // the other type is slow with many free pages
		},
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return store, nil
}

// Close closes the store after a copy that is being made has ended. A damaged file stays open.
func (f *raftFile) Close() error {
	f.busy <- struct{}{}
	if f.damage() != nil {
		return nil // bbolt could wait for ever for a lock
	}
	f.reading.RLock()
	defer f.reading.RUnlock()
	return f.store.Close()
}

// read runs ask on the present store.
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
	if low > first { // the log's beginning is cut from a copy at its end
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

// Sync makes durable what is in the file, also by writes that returned an error.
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

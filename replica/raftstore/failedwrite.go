package raftstore

import (
	"errors"
	"fmt"
	"os"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolt "go.etcd.io/bbolt"
)

// After a bbolt commit has failed, its meta page may be in the page cache but not on the disk.
// bbolt derives its list of free pages from the cached state. The kernel may drop the cached page
// at any time (Rebello et al., "Can Applications Recover from fsync Failures?", USENIX ATC 2020),
// after which bbolt would overwrite pages that are still in use. The functions in this file prevent
// that by rewriting the meta page and reopening the file after a failure.

// write runs a call into bbolt that changes the file. The caller holds f.writing.
func (f *raftFile) write(call func() error) error {
	if err := f.reopenAfterFailure(); err != nil {
		return err
	}
	err := f.guarded(call)
	f.hasFailed = err != nil
	return err
}

// settle resolves an earlier failed write: afterwards that write is either durably in the file, or
// will never appear in it.
func (f *raftFile) settle() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.reopenAfterFailure()
}

// reopenAfterFailure brings the disk, the page cache and bbolt back into agreement if the last
// write has failed. The caller holds f.writing.
func (f *raftFile) reopenAfterFailure() error {
	if !f.hasFailed {
		return nil
	}
	if _, err := f.FirstIndex(); err != nil { // closed or damaged
		return err
	}
	if err := rewriteMeta(f.path); err != nil {
		return err
	}
	f.reading.Lock()
	defer f.reading.Unlock()
	return f.guarded(f.reopen)
}

func (f *raftFile) reopen() error {
	if _, err := f.store.FirstIndex(); err != nil { // closed meanwhile
		return err
	}
	_ = f.store.Close() // Close has nothing to write; if it leaves the file locked, openBolt fails
	store, err := openBolt(f.path)
	if err == nil {
		f.store, f.hasFailed = store, false
		return nil
	}
	// Opening the file for writing needs a disk write, which has failed. Open it read-only, so that
	// reads work until the next attempt.
	store, readErr := openBoltToRead(f.path)
	if readErr != nil {
		err = fmt.Errorf("%s cannot be read (%v): %s", f.path, readErr, RestartAdvice)
		f.damaged.CompareAndSwap(nil, &err)
		return err
	}
	f.store = store
	return err
}

func openBoltToRead(path string) (*raftboltdb.BoltStore, error) {
	return raftboltdb.New(raftboltdb.Options{
		Path:        path,
		BoltOptions: &bolt.Options{Timeout: time.Second, ReadOnly: true},
	})
}

// rewriteMeta makes the newest meta page durable by writing it again. A sync alone is not enough,
// because after a write error the kernel marks the page as clean. bbolt has already synced all
// pages that the meta page refers to.
func rewriteMeta(path string) (err error) {
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	meta, err := readBoltMeta(file, info.Size())
	if err != nil {
		return err
	}
	page, offset := make([]byte, meta.pageSize), int64(meta.transaction%2)*meta.pageSize
	if _, err := file.ReadAt(page, offset); err != nil {
		return err
	}
	if again, _ := parseBoltMeta(page[boltMetaOffset:], meta.pageSize); again != meta {
		return fmt.Errorf("%s: its meta page has changed while it was read", path)
	}
	if _, err := file.WriteAt(page, offset); err != nil {
		return err
	}
	return file.Sync()
}

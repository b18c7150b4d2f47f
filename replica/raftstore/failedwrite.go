package raftstore

import (
	"errors"
	"fmt"
	"os"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolt "go.etcd.io/bbolt"
)

// After a commit has failed, its meta page may be in the page cache but not on the disk. bbolt
// takes its list of free pages from that state. The kernel may drop the page at any time (Rebello
// et al., Can Applications Recover from fsync Failures?, USENIX ATC 2020). Then bbolt would
// overwrite pages that are in use.

// write runs a call of bbolt that changes the file. The caller holds writing.
func (f *raftFile) write(call func() error) error {
	if err := f.reopenAfterFailure(); err != nil {
		return err
	}
	err := f.guarded(call)
	f.hasFailed = err != nil
	return err
}

// settle makes it final whether a write that has failed is in the file.
func (f *raftFile) settle() error {
	f.writing.Lock()
	defer f.writing.Unlock()
	return f.reopenAfterFailure()
}

// reopenAfterFailure makes the disk, the page cache and bbolt agree. The caller holds writing.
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
	_ = f.store.Close() // it has nothing to write; if the file stays locked, the next step fails
	store, err := openBolt(f.path)
	if err == nil {
		f.store, f.hasFailed = store, false
		return nil
	}
	// Opening writes, too. Reads go on until the next attempt.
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
	return raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: &bolt.Options{Timeout: time.Second, ReadOnly: true}})
}

// rewriteMeta makes the newest meta page durable. A sync alone does not: after an error the kernel
// marks the page as written. bbolt has synced all pages that it refers to.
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

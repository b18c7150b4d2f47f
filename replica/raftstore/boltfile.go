package raftstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"io/fs"
	"os"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// DamageAdvice is the end of every message about a damaged directory.
//
// It does not recommend restoring a copy of the directory, because an older copy lacks votes and
// entries that the node has acknowledged.
const DamageAdvice = "keep this data directory for inspection, and start the node under the same name with an empty " +
	"one: it gets its data again from the other nodes (a cluster of one node needs a backup: kvorum restore)"

var errLogInUse = errors.New("is in use by another process")

// removeUnfinishedLogFile removes a log file whose creation was interrupted by a crash or a disk
// error. Call it only for a directory that is not formed (see Identity.Formed), where no entry or
// vote has been stored yet.
func removeUnfinishedLogFile(path string) error {
	err := checkLogFile(path, false)
	if err == nil || errors.Is(err, errLogInUse) {
		return err
	}
	return os.Remove(path)
}

// checkLogFile checks the bbolt file before bbolt maps it into memory, because accessing the
// mapping of a truncated file would kill the process with a signal. The file is made durable before
// the directory is marked as formed. So if a formed directory lacks the file, acknowledged entries
// and votes have been lost, just as on a wiped disk (guard G11).
func checkLogFile(path string, formed bool) error {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		if formed {
			return fmt.Errorf("%s is gone: put the original back (never an older copy), or %s", path, DamageAdvice)
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s cannot be read: %w; check its owner and mode", path, err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if info.Size() == 0 && !formed {
		// The process crashed before bbolt wrote anything, so no entry or vote was stored yet.
		return nil
	}
	meta, err := readBoltMeta(f, info.Size())
	if err != nil {
		return fmt.Errorf("%s is corrupt (%w); %s", path, err, DamageAdvice)
	}
	if need := int64(meta.pages) * meta.pageSize; info.Size() < need {
		return fmt.Errorf("%s is truncated: it has %d bytes and needs %d; %s", path, info.Size(), need, DamageAdvice)
	}
	return checkBoltPages(path, f, info.Size(), formed)
}

// Layout of a bbolt meta page: a 16-byte page header, then magic, version, page size, flags (4
// bytes each), root bucket (16), free list page, high-water page, transaction (8 each), FNV-1a
// checksum of all that.
const (
	boltMagic      = 0xED0CDAED
	boltMetaOffset = 16
	boltMetaBytes  = 64
)

// boltMeta is the content of the newest valid meta page.
type boltMeta struct {
	pageSize    int64
	root, pages uint64
	transaction uint64
}

// readBoltMeta returns the newest valid meta page. bbolt has two meta pages. A crash can leave one
// of them half written, and then the other one applies. But a page with only a single wrong bit was
// once written completely, so it is reported as damage. bbolt would silently go back by one
// transaction, and lose entries or a vote.
func readBoltMeta(f io.ReaderAt, size int64) (boltMeta, error) {
	var newest, damaged boltMeta
	for _, pageSize := range []int64{4096, 8192, 16384, 32768, 65536, 1024, 2048} {
		for page := int64(0); page < 2; page++ {
			var b [boltMetaBytes]byte
			if n, err := f.ReadAt(b[:], page*pageSize+boltMetaOffset); n < len(b) {
				if err != nil && !errors.Is(err, io.EOF) {
					return boltMeta{}, err
				}
				continue
			}
			if m, ok := parseBoltMeta(b[:], pageSize); !ok {
				damaged = newerMeta(damaged, fixOneBit(b[:], pageSize))
			} else {
				newest = newerMeta(newest, m)
			}
		}
		switch {
		case newest.pages > 0 && damaged.transaction > newest.transaction:
			return boltMeta{}, errors.New("the newer of its two meta pages has a wrong bit")
		case newest.pages > 0:
			return newest, nil
		}
	}
	if size < 4*1024 {
		return boltMeta{}, errors.New("it is too short for a log")
	}
	return boltMeta{}, errors.New("neither of its two meta pages is valid")
}

func parseBoltMeta(b []byte, pageSize int64) (m boltMeta, ok bool) {
	sum := fnv.New64a()
	sum.Write(b[:56])
	if binary.LittleEndian.Uint32(b[0:]) != boltMagic || binary.LittleEndian.Uint64(b[56:]) != sum.Sum64() ||
		int64(binary.LittleEndian.Uint32(b[8:])) != pageSize {
		return boltMeta{}, false
	}
	return boltMeta{
		pageSize:    pageSize,
		root:        binary.LittleEndian.Uint64(b[16:]),
		pages:       binary.LittleEndian.Uint64(b[40:]),
		transaction: binary.LittleEndian.Uint64(b[48:]),
	}, true
}

func newerMeta(a, b boltMeta) boltMeta {
	if a.pages == 0 || (b.pages > 0 && b.transaction > a.transaction) {
		return b
	}
	return a
}

// fixOneBit returns the valid meta page that results from flipping one bit of b, or the zero value
// if there is no such page. b is unchanged when it returns.
func fixOneBit(b []byte, pageSize int64) boltMeta {
	for bit := range 8 * len(b) {
		b[bit/8] ^= 1 << (bit % 8)
		m, ok := parseBoltMeta(b, pageSize)
		b[bit/8] ^= 1 << (bit % 8)
		if ok {
			return m
		}
	}
	return boltMeta{}
}

// checkBoltPages reads and checks all pages. bbolt panics on some kinds of damage; such a panic is
// returned as an error. The file of a formed directory must contain both bbolt buckets that
// raft-boltdb uses.
func checkBoltPages(path string, f io.ReaderAt, size int64, formed bool) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%s is corrupt (%v); %s", path, p, DamageAdvice)
		}
	}()
	db, err := bolt.Open(path, 0o600, &bolt.Options{Timeout: time.Second, ReadOnly: true})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return fmt.Errorf("%s %w: stop that kvorum, or give another directory with --data", path, errLogInUse)
	}
	if err != nil {
		return fmt.Errorf("%s is corrupt (%w); %s", path, err, DamageAdvice)
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	meta, err := readBoltMeta(f, size) // read it again, now that this process holds the file's lock
	if err == nil {
		err = checkBoltTree(f, meta)
	}
	if err != nil {
		return fmt.Errorf("%s is corrupt (%w); %s", path, err, DamageAdvice)
	}
	return db.View(func(tx *bolt.Tx) error {
		var first error
		for e := range tx.Check() { // read all errors, or bbolt's checking goroutine would block
			if first == nil {
				first = fmt.Errorf("%s is corrupt (%w); %s", path, e, DamageAdvice)
			}
		}
		for _, name := range []string{"logs", "conf"} {
			if first == nil && formed && tx.Bucket([]byte(name)) == nil {
				first = fmt.Errorf("%s is corrupt (its part %q is gone); %s", path, name, DamageAdvice)
			}
		}
		return first
	})
}

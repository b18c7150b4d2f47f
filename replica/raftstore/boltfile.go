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
// It does not recommend a copy of the directory: an older one lacks votes and entries that the node
// has acknowledged.
const DamageAdvice = "keep this data directory for inspection, and start the node under the same name with an empty one: it gets its data again from the other nodes (a cluster of one node needs a backup: kvorum restore)"

var errLogInUse = errors.New("is in use by another process")

// removeUnfinishedLogFile removes a log file whose making was ended by a crash or an error of the
// disk. It is only for a directory that is not formed: there no entry or vote was stored yet.
func removeUnfinishedLogFile(path string) error {
	err := checkLogFile(path, false)
	if err == nil || errors.Is(err, errLogInUse) {
		return err
	}
	return os.Remove(path)
}

// checkLogFile checks the bbolt file before bbolt maps it into memory: on a truncated file the
// process would be ended by a signal. A new file is durable before the shard is formed. If it is
// missing later, acknowledged entries and votes are lost with it, as on a wiped disk (guard G11,
// wiped disk).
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
		// a crash before bbolt wrote anything; no entry or vote was stored yet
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

// readBoltMeta returns the newest valid meta page. A crash can leave one of the two half written;
// then the other counts. But a page with a single wrong bit was complete once, and is an error:
// bbolt would go back by one transaction, and lose entries or a vote.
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
	if binary.LittleEndian.Uint32(b[0:]) != boltMagic || binary.LittleEndian.Uint64(b[56:]) != sum.Sum64() || int64(binary.LittleEndian.Uint32(b[8:])) != pageSize {
		return boltMeta{}, false
	}
	return boltMeta{pageSize: pageSize, root: binary.LittleEndian.Uint64(b[16:]), pages: binary.LittleEndian.Uint64(b[40:]), transaction: binary.LittleEndian.Uint64(b[48:])}, true
}

func newerMeta(a, b boltMeta) boltMeta {
	if a.pages == 0 || b.pages > 0 && b.transaction > a.transaction {
		return b
	}
	return a
}

// fixOneBit returns the meta page that b would be with one bit changed, or the zero value if there
// is none. It does not change b.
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

// checkBoltPages reads all pages. bbolt panics on some kinds of damage; that is returned as an
// error, too. The file of a formed shard must have both buckets of raft-boltdb.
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
	meta, err := readBoltMeta(f, size) // again: now we hold the file's lock
	if err == nil {
		err = checkBoltTree(f, meta)
	}
	if err != nil {
		return fmt.Errorf("%s is corrupt (%w); %s", path, err, DamageAdvice)
	}
	return db.View(func(tx *bolt.Tx) error {
		var first error
		for e := range tx.Check() { // drained: the checker blocks otherwise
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

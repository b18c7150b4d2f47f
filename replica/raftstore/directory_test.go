package raftstore

import (
	"bytes"
	"encoding/binary"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	bolt "go.etcd.io/bbolt"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// TestDirectoryOfOtherNodeIsRefused: a directory of another replica is refused with what differs,
// and nothing is written.
func TestDirectoryOfOtherNodeIsRefused(t *testing.T) {
	f := newUsedDirectory(t)
	flags := f.identity
	for what, change := range map[string]func(id *Identity){
		"cluster":       func(id *Identity) { id.Cluster = "other" },
		"shard":         func(id *Identity) { id.Shard, id.ShardCount = 1, 2 },
		"shard count":   func(id *Identity) { id.ShardCount = 3 },
		"slot function": func(id *Identity) { id.SlotFunction = "hash" },
		"node":          func(id *Identity) { id.Node = "other" },
	} {
		f.identity = flags
		change(&f.identity)
		f.mustRefuse("belongs to "+what+" ", "put back the directory")
	}
	f.identity = flags
	f.mustOpen()
}

// TestForeignOrDamagedDirectoryIsRefused: files that are not ours, and a damaged identity, are left
// alone.
func TestForeignOrDamagedDirectoryIsRefused(t *testing.T) {
	f := newEmptyDirectory(t)
	must(t, os.MkdirAll(f.path, 0o700))
	must(t, os.WriteFile(f.file("notes.txt"), []byte("of another program"), 0o600))
	f.mustRefuse("notes.txt", "not a kvorum directory", "--data")

	for name, content := range map[string]string{
		"cut":       `{"version": 1, "clus`,
		"empty":     "",
		"later":     `{"version": 4, "disk": "d"}`,
		"unchecked": `{"version": 2, "disk": "d"}`,
		"no disk":   `{"version": 1}`,
	} {
		t.Run(name, func(t *testing.T) {
			f := newEmptyDirectory(t)
			must(t, os.MkdirAll(f.path, 0o700))
			must(t, os.WriteFile(f.file(IdentityFile), []byte(content), 0o600))
			f.mustRefuse(IdentityFile, "corrupt or of another version")
		})
	}
}

// TestDirectoryWithoutIdentityIsRefused: a directory that lost its identity is not adopted.
func TestDirectoryWithoutIdentityIsRefused(t *testing.T) {
	f := newUsedDirectory(t)
	must(t, os.Remove(f.file(IdentityFile)))
	f.mustRefuse("lost its identity")
}

// TestTruncatedLogFileIsRefused: any length but the whole is refused before bolt maps the file,
// which would end the process.
func TestTruncatedLogFileIsRefused(t *testing.T) {
	f := newUsedDirectory(t)
	path := f.file(logFile)
	whole, err := os.ReadFile(path)
	must(t, err)
	meta, err := readBoltMeta(bytes.NewReader(whole), int64(len(whole)))
	must(t, err)
	need := int64(meta.pages) * meta.pageSize
	for n := int64(1); n < need; n += max(need/40, 1) + 13 {
		must(t, os.WriteFile(path, whole[:n], 0o600))
		f.mustRefuse(logFile)
	}
	must(t, os.WriteFile(path, whole[:need-1], 0o600))
	f.mustRefuse("truncated", "keep this data directory")
	must(t, os.WriteFile(path, whole, 0o600))
	f.mustOpen()
}

// TestRefusedDirectoryIsNotChanged: a refused directory gains no reserve, and keeps what a crash
// left among the snapshots.
func TestRefusedDirectoryIsNotChanged(t *testing.T) {
	f := newUsedDirectory(t)
	path := f.file(logFile)
	whole, err := os.ReadFile(path)
	must(t, err)
	must(t, os.Remove(f.file(reserveFile)))
	must(t, os.WriteFile(path, whole[:len(whole)/2+1], 0o600))
	f.mustRefuse("truncated")

	half := filepath.Join(f.path, snapshotDirectory, "2-9-1.tmp")
	must(t, os.MkdirAll(half, 0o700))
	must(t, os.WriteFile(filepath.Join(half, "state.bin"), []byte("half"), 0o600))
	f.mustRefuse("truncated")

	must(t, os.WriteFile(path, whole, 0o600))
	damaged := filepath.Join(f.path, snapshotDirectory, "2-9-2")
	must(t, os.MkdirAll(damaged, 0o700))
	must(t, os.WriteFile(filepath.Join(damaged, "meta.json"),
		[]byte(`{"Version": 1, "ID": "2-9-2", "Index": 9, "Term": 2}`), 0o600))
	must(t, os.WriteFile(filepath.Join(damaged, "state.bin"), []byte("damaged"), 0o600))
	f.mustRefuse("newest snapshot is corrupt")

	must(t, os.RemoveAll(damaged))
	f.mustOpen()
	if _, err := os.Stat(half); !os.IsNotExist(err) {
		t.Errorf("the half snapshot is still there: %v", err)
	}
}

// TestTwoDamagedMetaPagesAreRefused: one damaged meta page is what a crash leaves, two are the end.
func TestTwoDamagedMetaPagesAreRefused(t *testing.T) {
	f := newUsedDirectory(t)
	path := f.file(logFile)
	whole, err := os.ReadFile(path)
	must(t, err)
	page := int(binary.LittleEndian.Uint32(whole[boltMetaOffset+8:]))
	for _, at := range []int{boltMetaOffset, boltMetaOffset + 17, boltMetaOffset + 41, boltMetaOffset + 60} {
		broken := append([]byte(nil), whole...)
		broken[at] ^= 0x10
		broken[page+at] ^= 0x10
		must(t, os.WriteFile(path, broken, 0o600))
		f.mustRefuse(logFile, "corrupt", "neither of its two meta pages")
	}
	must(t, os.WriteFile(path, make([]byte, len(whole)), 0o600))
	f.mustRefuse(logFile, "corrupt")
}

// TestFlippedBitInNewestMetaPageIsRefused: a node whose newer meta page has a wrong bit refuses to
// start. bbolt would go back to the other, and with it by one transaction: a vote, or entries that
// it has acknowledged.
func TestFlippedBitInNewestMetaPageIsRefused(t *testing.T) {
	f := newUsedDirectory(t)
	path := f.file(logFile)
	whole, err := os.ReadFile(path)
	must(t, err)
	size := int64(len(whole))
	meta, err := readBoltMeta(bytes.NewReader(whole), size)
	must(t, err)
	refused := 0
	for page := range int64(2) {
		at := page*meta.pageSize + boltMetaOffset
		newest := binary.LittleEndian.Uint64(whole[at+48:]) == meta.transaction
		for bit := range int64(8 * boltMetaBytes) {
			whole[at+bit/8] ^= 1 << (bit % 8)
			got, err := readBoltMeta(bytes.NewReader(whole), size)
			whole[at+bit/8] ^= 1 << (bit % 8)
			if newest {
				if refused++; err == nil {
					t.Errorf("page %d, bit %d: taken for %+v", page, bit, got)
				}
			} else if err != nil || got != meta {
				t.Errorf("page %d, the older, bit %d: %+v, %v", page, bit, got, err)
			}
		}
	}
	if refused != 8*boltMetaBytes {
		t.Errorf("%d bits were of the newer page", refused)
	}
	for at := range 2 { // torn: half of it is of the transaction before
		torn := bytes.Clone(whole)
		other := (1 - at) * int(meta.pageSize)
		copy(torn[at*int(meta.pageSize)+boltMetaOffset+32:][:32], whole[other+boltMetaOffset+32:][:32])
		copy(torn[at*int(meta.pageSize)+boltMetaOffset+56:][:8], bytes.Repeat([]byte{0x5a}, 8))
		if _, err := readBoltMeta(bytes.NewReader(torn), size); err != nil {
			t.Errorf("a torn page %d: %v", at, err)
		}
	}
}

// TestMissingBucketIsRefused: a log file without one of raft-boltdb's parts is refused; raft-boltdb
// would panic, or make it anew and empty.
func TestMissingBucketIsRefused(t *testing.T) {
	for _, name := range []string{"conf", "logs"} {
		f := newUsedDirectory(t)
		path := f.file(logFile)
		db, err := bolt.Open(path, 0o600, nil)
		must(t, err)
		must(t, db.Update(func(tx *bolt.Tx) error { return tx.DeleteBucket([]byte(name)) }))
		must(t, db.Close())
		f.mustRefuse(logFile, "corrupt", name, DamageAdvice)
	}
}

// TestDamagedPagesAreAnError: damage anywhere in the file is an error with advice, or it hit a byte
// that carries nothing. Never a crash, and never a change.
func TestDamagedPagesAreAnError(t *testing.T) {
	f := newUsedDirectory(t)
	path := f.file(logFile)
	whole, err := os.ReadFile(path)
	must(t, err)
	page := int(binary.LittleEndian.Uint32(whole[boltMetaOffset+8:]))
	found := 0
	for at := 2 * page; at < len(whole); at += page/2 + 7 {
		broken := append([]byte(nil), whole...)
		for i := at; i < min(at+64, len(broken)); i++ {
			broken[i] ^= 0xff
		}
		must(t, os.WriteFile(path, broken, 0o600))
		before := f.content()
		if err := checkLogFile(path, true); err != nil {
			found++
			if !strings.Contains(err.Error(), "keep this data directory") {
				t.Errorf("%v gives no advice", err)
			}
		}
		if !maps.Equal(f.content(), before) {
			t.Fatalf("the check changed the file damaged at %d", at)
		}
	}
	if found == 0 {
		t.Error("no damage was found anywhere")
	}
}

// TestLogFileInUseIsRefused: two processes on one directory.
func TestLogFileInUseIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it waits a second for the lock
		f := newUsedDirectory(t)
		db, err := bolt.Open(f.file(logFile), 0o600, nil)
		must(t, err)
		defer db.Close()
		f.mustRefuse("in use by another process", "--data")
	})
}

// TestFlippedBitInIdentityIsRefused: whatever single bit of the identity flips, the directory is
// refused, or says what it said. (Found by the simulator, seed 1745: a peer's disk id was another,
// so a healthy peer was turned away, and ended itself.)
func TestFlippedBitInIdentityIsRefused(t *testing.T) {
	path := memdir.New(t)
	want := Identity{Cluster: "c", Shard: 1, Node: "a", ShardCount: 2, SlotFunction: "last-byte"}
	d, err := OpenDirectory(path, want)
	must(t, err)
	_, err = d.Learn("b", "0123456789abcdef")
	must(t, err)
	must(t, d.SetFormed())
	good := d.Identity()
	whole, err := os.ReadFile(filepath.Join(path, IdentityFile))
	must(t, err)
	refused := 0
	for bit := range 8 * len(whole) {
		bad := bytes.Clone(whole)
		bad[bit/8] ^= 1 << (bit % 8)
		have, ok := decodeIdentity(bad)
		if !ok || have.checkFlags(path, want) != nil {
			refused++
			continue
		}
		if have.Version != good.Version || have.Disk != good.Disk || !maps.Equal(have.Peers, good.Peers) ||
			have.Formed != good.Formed || have.ShardCount != good.ShardCount {
			t.Errorf("bit %d: taken for %+v", bit, have)
		}
	}
	if refused < 4*len(whole) {
		t.Errorf("only %d of %d flips were refused", refused, 8*len(whole))
	}
}

// TestIdentityIsNeverWrittenInPlace: a crash in the middle would leave neither the old nor the new
// content. A second name of the file shows whether it was changed.
func TestIdentityIsNeverWrittenInPlace(t *testing.T) {
	f := newEmptyDirectory(t)
	directory, err := OpenDirectory(f.path, f.identity)
	must(t, err)
	old := memdir.New(t) + "/old"
	must(t, os.Link(f.file(IdentityFile), old))
	before, err := os.ReadFile(old)
	must(t, err)
	must(t, directory.SetFormed())
	if after, err := os.ReadFile(old); err != nil || string(after) != string(before) {
		t.Errorf("the old file has become %s, %v", after, err)
	}
}

// TestMakePrivateFollowsNoLinks: what a symbolic link names is not the directory's.
func TestMakePrivateFollowsNoLinks(t *testing.T) {
	directory, outside := memdir.New(t), filepath.Join(memdir.New(t), "file")
	must(t, os.WriteFile(outside, []byte("of somebody else"), 0o600))
	must(t, os.Chmod(outside, 0o644))
	must(t, os.Symlink(outside, filepath.Join(directory, "link")))
	must(t, os.Symlink(filepath.Dir(outside), filepath.Join(directory, "directory")))
	must(t, os.WriteFile(filepath.Join(directory, "ours"), nil, 0o600))
	must(t, os.Chmod(filepath.Join(directory, "ours"), 0o644))
	must(t, MakePrivate(directory))
	for path, want := range map[string]fs.FileMode{filepath.Join(directory, "ours"): 0o600, outside: 0o644} {
		info, err := os.Stat(path)
		must(t, err)
		if info.Mode().Perm() != want {
			t.Errorf("%s has mode %v, want %v", path, info.Mode(), want)
		}
	}
}

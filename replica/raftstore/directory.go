package raftstore

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
)

// Directory is the data directory of a replica. Its identity file is always replaced atomically and
// durably.
type Directory struct {
	path string

	mu struct {
		sync.Mutex
		identity Identity
	}
}

// OpenDirectory opens the data directory of the replica that want describes, or creates it.
// want.Disk and want.Peers are used only when the directory is created. If the directory belongs to
// another node or another program, OpenDirectory changes nothing and returns an error.
func OpenDirectory(path string, want Identity) (*Directory, error) {
	if err := MakeDirectory(path); err != nil {
		return nil, fmt.Errorf("data directory %s cannot be made: %w; give another with --data", path, err)
	}
	raw, err := os.ReadFile(filepath.Join(path, IdentityFile))
	if errors.Is(err, fs.ErrNotExist) {
		return newDirectory(path, want)
	}
	if err != nil {
		return nil, fmt.Errorf("data directory %s cannot be read: %w; check its owner and mode", path, err)
	}
	have, ok := decodeIdentity(raw)
	if !ok {
		return nil, fmt.Errorf("data directory %s: %s is corrupt or of another version: %s",
			path, IdentityFile, DamageAdvice)
	}
	if err := have.checkFlags(path, want); err != nil {
		return nil, err
	}
	d := &Directory{path: path}
	d.mu.identity = have
	return d, nil
}

// newDirectory turns an empty directory into the data directory of the replica that id describes.
func newDirectory(path string, id Identity) (*Directory, error) {
	if err := refuseForeignFiles(path); err != nil {
		return nil, err
	}
	if id.Disk == "" {
		id.Disk = NewID()
	}
	if id.Peers == nil {
		id.Peers = map[string]string{}
	}
	id.Version = identityVersion
	d := &Directory{path: path}
	d.mu.identity = id
	return d, d.save(id)
}

// refuseForeignFiles returns an error if a directory without an identity file is not empty. Such a
// directory belongs to another program, or has lost its identity file.
func refuseForeignFiles(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return fmt.Errorf("data directory %s cannot be read: %w; check its owner and mode", path, err)
	}
	for _, e := range entries {
		switch e.Name() {
		case "lost+found", IdentityFile + ".tmp":
		default:
			return fmt.Errorf("data directory %s holds %q but no %s: it is not a kvorum directory, "+
				"or lost its identity; give an empty directory with --data", path, e.Name(), IdentityFile)
		}
	}
	return nil
}

// IsUnused reports whether a directory contains nothing but, at most, its identity file.
func IsUnused(path string) bool {
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		if e.Name() != IdentityFile && e.Name() != IdentityFile+".tmp" {
			return false
		}
	}
	return err == nil
}

// NewID returns 128 random bits in hexadecimal, for a disk or a cluster.
func NewID() string {
	var b [16]byte
	_, _ = rand.Read(b[:]) // never fails
	return hex.EncodeToString(b[:])
}

// Identity returns a copy of the directory's identity.
func (d *Directory) Identity() Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	id := d.mu.identity
	peers := make(map[string]string, len(id.Peers))
	for k, v := range id.Peers {
		peers[k] = v
	}
	id.Peers = peers
	return id
}

// Learn durably stores a peer's disk id on first contact. On later contacts it reports whether the
// peer still has the same disk id. If not, the peer's disk was wiped or swapped, and the peer must
// not take part in the shard (guard G11, wiped disk).
func (d *Directory) Learn(node, disk string) (isSame bool, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if known, ok := d.mu.identity.Peers[node]; ok {
		return known == disk, nil
	}
	d.mu.identity.Peers[node] = disk
	if err := d.save(d.mu.identity); err != nil {
		delete(d.mu.identity.Peers, node)
		return false, err
	}
	return true, nil
}

// SetFormed durably records that Raft is about to start in this directory. From then on, missing
// Raft files count as damage.
func (d *Directory) SetFormed() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.identity.Formed {
		return nil
	}
	d.mu.identity.Formed = true
	return d.save(d.mu.identity)
}

// setJournal durably records which journal, and which stream in it, holds the replica's newest log
// entries.
func (d *Directory) setJournal(journal, stream uint64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	id := d.mu.identity
	id.Journal, id.Stream = journal, stream
	if err := d.save(id); err != nil {
		return err
	}
	d.mu.identity = id
	return nil
}

func (d *Directory) save(id Identity) error {
	raw, err := EncodeChecked(id)
	if err != nil {
		return err
	}
	return ReplaceFile(filepath.Join(d.path, IdentityFile), raw)
}

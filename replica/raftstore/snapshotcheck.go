package raftstore

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// storedSnapshot is the meta.json of a snapshot.
type storedSnapshot struct {
	raft.SnapshotMeta
	CRC []byte // CRC-64 (ECMA) of the whole state.bin
}

// newestSnapshot checks the newest snapshot in directory, and returns the index and term of its
// last entry, or zeros if there is no snapshot. It picks the same snapshot as raft's own store
// would. That store cannot be used here, because opening it writes to the directory.
func newestSnapshot(directory string) (index, term uint64, err error) {
	list, err := listSnapshots(directory)
	if err != nil || len(list) == 0 {
		return 0, 0, err
	}
	newest := slices.MaxFunc(list, compareSnapshots)
	f, err := os.Open(filepath.Join(directory, newest.ID, "state.bin"))
	if err != nil {
		return 0, 0, err
	}
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	_, err = io.Copy(sum, f)
	if err := errors.Join(err, f.Close()); err != nil {
		return 0, 0, err
	}
	if !bytes.Equal(sum.Sum(nil), newest.CRC) {
		return 0, 0, fmt.Errorf("snapshot %s: its checksum is wrong", newest.ID)
	}
	if err := checkSize(filepath.Join(directory, newest.ID), &newest.SnapshotMeta); err != nil {
		return 0, 0, fmt.Errorf("snapshot %s: %w", newest.ID, err)
	}
	return newest.Index, newest.Term, nil
}

// compareSnapshots orders snapshots as raft does, the newest last.
func compareSnapshots(a, b storedSnapshot) int {
	return cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index), cmp.Compare(a.ID, b.ID))
}

// OpenNewestState opens the state of the newest snapshot in a replica's data directory, without a
// check of its content. It returns fs.ErrNotExist if there is no snapshot.
func OpenNewestState(directory string) (*os.File, error) {
	directory = filepath.Join(directory, snapshotDirectory)
	list, err := listSnapshots(directory)
	if err != nil || len(list) == 0 {
		return nil, cmp.Or(err, fs.ErrNotExist)
	}
	return os.Open(filepath.Join(directory, slices.MaxFunc(list, compareSnapshots).ID, "state.bin"))
}

// listSnapshots returns the finished snapshots. Like raft, it skips a snapshot whose meta.json
// cannot be decoded. If that was the newest snapshot, checkLog detects the loss when it finds a gap
// between the previous snapshot and the log. A meta.json that can be decoded but has wrong content
// is an error.
func listSnapshots(directory string) ([]storedSnapshot, error) {
	entries, err := os.ReadDir(directory)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var list []storedSnapshot
	for _, e := range entries {
		if !e.IsDir() || strings.HasSuffix(e.Name(), ".tmp") {
			continue
		}
		raw, err := os.ReadFile(filepath.Join(directory, e.Name(), "meta.json"))
		if err != nil {
			continue
		}
		var s storedSnapshot
		if json.NewDecoder(bytes.NewReader(raw)).Decode(&s) != nil || s.Version < raft.SnapshotVersionMin ||
			s.Version > raft.SnapshotVersionMax {
			continue
		}
		err = s.contradicts(e.Name(), raw)
		if err == nil {
			err = checkMetaSum(filepath.Join(directory, e.Name()), &s.SnapshotMeta)
		}
		if err != nil {
			return nil, fmt.Errorf("snapshot %s: its meta.json is damaged: %w", e.Name(), err)
		}
		list = append(list, s)
	}
	return list, nil
}

// contradicts detects damage in a meta.json that can still be decoded, even if its checksum file is
// missing. It rejects unknown fields, and compares the content with the directory's name, which
// raft builds as term-index-milliseconds.
//
// Raft would trust such a file. For example, one wrong bit in the field name "Term" gives the
// snapshot the term 0. The whole log would then seem to conflict with the snapshot and would be
// deleted, including acknowledged entries.
func (s *storedSnapshot) contradicts(directory string, raw []byte) error {
	strict := json.NewDecoder(bytes.NewReader(raw))
	strict.DisallowUnknownFields()
	if err := strict.Decode(new(storedSnapshot)); err != nil {
		return err
	}
	return misnamed(directory, &s.SnapshotMeta)
}

// misnamed returns an error if a snapshot's metadata does not match the name of its directory.
func misnamed(directory string, m *raft.SnapshotMeta) error {
	if m.ID != directory || !strings.HasPrefix(directory, fmt.Sprintf("%d-%d-", m.Term, m.Index)) {
		return fmt.Errorf("it says snapshot %s, term %d, index %d", m.ID, m.Term, m.Index)
	}
	return nil
}

// metaSumFile holds the checksum of meta.json, which contains no checksum of its own fields.
const metaSumFile = "meta.sum"

// metaSum returns the hexadecimal SHA-256 of the metadata fields that are known when a snapshot is
// created. The size and checksum of the state are not known yet at that time; they are verified
// against the state file instead.
func metaSum(m *raft.SnapshotMeta) []byte {
	sum := sha256.New()
	fmt.Fprintf(sum, "%d %q %d %d %d\n", m.Version, m.ID, m.Index, m.Term, m.ConfigurationIndex)
	for _, server := range m.Configuration.Servers {
		fmt.Fprintf(sum, "%d %q %q\n", server.Suffrage, server.ID, server.Address)
	}
	return fmt.Appendf(nil, "%x\n", sum.Sum(nil))
}

// checkMetaSum compares a snapshot's metadata with its stored checksum. A missing checksum file is
// not an error, because the snapshot may be in the middle of being removed.
func checkMetaSum(directory string, m *raft.SnapshotMeta) error {
	stored, err := os.ReadFile(filepath.Join(directory, metaSumFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if !bytes.Equal(stored, metaSum(m)) {
		return fmt.Errorf("it does not match the checksum in %s", metaSumFile)
	}
	return nil
}

// checkSize compares the size in a snapshot's metadata with the size of its state file. The two
// must agree, because a leader announces that size to the follower to which it sends the snapshot.
func checkSize(directory string, m *raft.SnapshotMeta) error {
	state, err := os.Stat(filepath.Join(directory, "state.bin"))
	if err != nil {
		return err
	}
	if state.Size() != m.Size {
		return fmt.Errorf("its meta.json says %d bytes, and its state has %d", m.Size, state.Size())
	}
	return nil
}

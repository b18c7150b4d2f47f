package raftstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/internal/highwater"
)

// Snapshots is raft's own snapshot store with guard G13: raft syncs a snapshot's files and the
// directory above, but not the snapshot's own directory. After a power cut the state file could be
// missing, when the log entries that it replaces are already deleted. Found by the simulator:
// sim/testdata/regressions/snapshot-without-state.json.
type Snapshots struct {
	*raft.FileSnapshotStore
	directory string
	// listed while there is no snapshot; nil: none, or it was dropped for the sake of its memory
	first atomic.Pointer[FirstState]
	// the highest last index of a snapshot that was begun since the start
	newest highwater.Mark
	// the highest last index of a snapshot that was found at the start or finished since
	finished highwater.Mark
	// Durable has reported true
	durable atomic.Bool
}

// Create implements raft.SnapshotStore. The inner Create makes both files of the snapshot, so
// syncing the directory right after it makes their names durable. It also writes a checksum of the
// description.
func (s *Snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64, transport raft.Transport) (raft.SnapshotSink, error) {
	if err := s.checkOrder(index, term); err != nil {
		return nil, err
	}
	sink, err := s.FileSnapshotStore.Create(version, index, term, configuration, configurationIndex, transport)
	if err != nil {
		s.removeBegun(index, term)
		return nil, err
	}
	s.newest.Raise(index)
	directory := filepath.Join(s.directory, sink.ID()+".tmp")
	sink = &syncingSink{SnapshotSink: sink, path: filepath.Join(directory, "state.bin"), onFinish: func() {
		s.finished.Raise(index)
	}}
	described := raft.SnapshotMeta{
		Version: version, ID: sink.ID(), Index: index, Term: term, Configuration: configuration, ConfigurationIndex: configurationIndex,
	}
	// Raft makes a directory that everybody may read; it has no data yet. If this fails, the node
	// has warned of it at its start.
	_ = MakePrivate(directory)
	if err := writeSynced(filepath.Join(directory, metaSumFile), metaSum(&described)); err != nil {
		return nil, errors.Join(fmt.Errorf("write the checksum of the snapshot's description: %w", err), sink.Cancel())
	}
	if err := syncDirectory(directory); err != nil {
		return nil, errors.Join(fmt.Errorf("make the snapshot's files durable: %w", err), sink.Cancel())
	}
	return sink, nil
}

// removeBegun removes what is left when raft could not create a snapshot. The name of its directory
// ends with a time, which only raft knows.
func (s *Snapshots) removeBegun(index, term uint64) {
	entries, _ := os.ReadDir(s.directory) // see removeUnfinished
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), fmt.Sprintf("%d-%d-", term, index)) && strings.HasSuffix(e.Name(), ".tmp") {
			removeUnfinished(filepath.Join(s.directory, e.Name()))
		}
	}
}

// checkOrder refuses a snapshot with more entries but an earlier term than the newest one, and the
// reverse. Only a faulty member causes that. Raft orders snapshots by term, so the replica would
// start with one that its log does not reach back to.
func (s *Snapshots) checkOrder(index, term uint64) error {
	newest, newestTerm, err := s.Newest()
	if err == nil && (index > newest && term < newestTerm || index < newest && term > newestTerm) {
		return fmt.Errorf("a snapshot up to entry %d of term %d contradicts the one up to entry %d of term %d", index, term, newest, newestTerm)
	}
	return nil // a damaged snapshot must not prevent a new one
}

// Open implements raft.SnapshotStore. It reads the description again, so it checks it again: a
// snapshot that was damaged since the start is neither restored nor sent to a follower.
func (s *Snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if first := s.first.Load(); id == firstStateID && first != nil {
		state, size, err := first.Open()
		return first.meta(size), state, err
	}
	meta, state, err := s.FileSnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	directory := filepath.Join(s.directory, id)
	if err := errors.Join(checkMetaSum(directory, meta), checkSize(directory, meta)); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("snapshot %s is damaged: %w", id, err), state.Close())
	}
	return meta, state, nil
}

// OpenForRestore is Open for a caller that verifies the state while it reads it. Open reads the
// whole state once more before that, for raft's checksum.
func (s *Snapshots) OpenForRestore(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	list, err := s.List()
	if err != nil {
		return nil, nil, err
	}
	i := slices.IndexFunc(list, func(m *raft.SnapshotMeta) bool { return m.ID == id })
	if i < 0 || id == firstStateID {
		return s.Open(id)
	}
	state, err := os.Open(filepath.Join(s.directory, id, "state.bin"))
	if err != nil {
		return nil, nil, err
	}
	return list[i], state, nil
}

// List implements raft.SnapshotStore. One damaged snapshot makes it fail: the log does not reach
// back to an older one.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	first := s.first.Load() // before the list: another call may find the first snapshot in between
	list, err := s.FileSnapshotStore.List()
	if err != nil {
		return nil, err
	}
	for _, m := range list {
		directory := filepath.Join(s.directory, m.ID)
		// raft does not say which directory it read this from: it must be the one that the id names
		_, err := os.Stat(directory)
		if err := errors.Join(err, misnamed(m.ID, m), checkMetaSum(directory, m)); err != nil {
			return nil, fmt.Errorf("snapshot %s is damaged: %w", m.ID, err)
		}
	}
	if len(list) > 0 {
		s.first.Store(nil)
	} else if first != nil {
		list = append(list, first.meta(0)) // raft reads the size from Open
	}
	return list, nil
}

// OnDisk reports whether there is a snapshot on this disk: a first state does not count.
func (s *Snapshots) OnDisk() bool {
	list, err := s.FileSnapshotStore.List()
	return err == nil && len(list) > 0
}

// Durable reports whether there is a snapshot that survives a power loss. OnDisk is true earlier:
// raft renames a snapshot before it syncs the directory, and leaves it there if that fails.
func (s *Snapshots) Durable() bool {
	if !s.durable.Load() && s.OnDisk() && syncDirectory(s.directory) == nil {
		s.durable.Store(true)
	}
	return s.durable.Load()
}

// openSnapshots opens the snapshot store, and removes unfinished and half removed snapshots. It
// writes to the directory, so all checks must be done.
func openSnapshots(parent string, retain int, first *FirstState, logger hclog.Logger) (*Snapshots, error) {
	directory := filepath.Join(parent, snapshotDirectory)
	entries, err := os.ReadDir(directory)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s cannot be read: %w", directory, err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".tmp") || isHalfRemoved(directory, e.Name()) {
			if err := os.RemoveAll(filepath.Join(directory, e.Name())); err != nil {
				return nil, err
			}
		}
	}
	if err := os.Mkdir(directory, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		// otherwise raft makes one that everybody may read
		return nil, err
	}
	if len(entries) > 0 { // the last process may have ended before it could sync a snapshot's name
		if err := syncDirectory(directory); err != nil {
			return nil, err
		}
	}
	inner, err := raft.NewFileSnapshotStoreWithLogger(parent, retain, logger)
	if err != nil {
		return nil, err
	}
	snapshots := &Snapshots{FileSnapshotStore: inner, directory: directory}
	snapshots.first.Store(first)
	return snapshots, nil
}

// isHalfRemoved reports whether an old snapshot has lost its description. That happens if the node
// ends while raft removes it. Raft would keep the rest for ever, and warn of it again and again.
func isHalfRemoved(directory, name string) bool {
	if _, err := os.Stat(filepath.Join(directory, name, "meta.json")); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	var term, index, milliseconds uint64
	if _, err := fmt.Sscanf(name, "%d-%d-%d", &term, &index, &milliseconds); err != nil {
		return false
	}
	newest, _, err := newestSnapshot(directory)
	return err == nil && index <= newest
}

// RemoveLarge removes old snapshots that are more than twice as large as the newest, and more than
// spare bytes larger: they were taken before much data was deleted. raft removes all others by
// number.
func (s *Snapshots) RemoveLarge(spare int64) error {
	list, err := s.List()
	if err != nil || len(list) < 2 {
		return err
	}
	var errs []error
	for _, m := range list[1:] {
		if m.Size <= 2*list[0].Size+spare {
			continue
		}
		directory := filepath.Join(s.directory, m.ID)
		err := syncDirectory(s.directory) // the name of the newest snapshot may not be durable yet
		if err == nil {
			// a rename is atomic: a snapshot with half of its files would count as damaged
			err = os.Rename(directory, directory+".tmp")
		}
		if err == nil {
			err = os.RemoveAll(directory + ".tmp")
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("snapshot %s: %w", m.ID, err))
		}
	}
	return errors.Join(errs...)
}

// Newest returns the last index of the newest snapshot and that entry's term, or 0 if there is
// none.
func (s *Snapshots) Newest() (index, term uint64, err error) {
	list, err := s.List()
	if err != nil || len(list) == 0 {
		return 0, 0, err
	}
	return list[0].Index, list[0].Term, nil
}

// NewestDurable is like Newest, but leaves out a snapshot that is renamed and not synced yet, and
// the first state.
func (s *Snapshots) NewestDurable() (index uint64, err error) {
	if !s.Durable() {
		return 0, nil
	}
	index, _, err = s.Newest()
	return min(index, s.finished.Load()), err
}

// Covers reports whether there is a readable snapshot of all entries up to the index.
func (s *Snapshots) Covers(index uint64) bool {
	newest, _, err := s.Newest()
	return err == nil && newest >= index
}

// hasReplaced reports whether a snapshot of all entries up to the index was stored. Unlike Covers
// it does not depend on older snapshots, which may have been damaged since the start.
func (s *Snapshots) hasReplaced(index uint64) bool {
	return index <= s.finished.Load() || s.Covers(index)
}

// Begun is the highest last index of a snapshot that was begun since the start, finished or not.
func (s *Snapshots) Begun() uint64 { return s.newest.Load() }

// snapshotSyncBytes is how much of a snapshot is written between two syncs.
const snapshotSyncBytes = 4 << 20

// syncingSink syncs a snapshot in pieces. Raft alone syncs it at its end, and each write to the log
// would then wait until the disk has taken the whole snapshot. It also removes a snapshot that has
// failed: raft leaves it if the disk is full, and so the disk would stay full.
type syncingSink struct {
	raft.SnapshotSink
	path     string // of the file that the inner sink writes
	unsynced int    // bytes
	onFinish func() // is called when the snapshot is stored
}

// Write implements raft.SnapshotSink.
func (s *syncingSink) Write(p []byte) (int, error) {
	n, err := s.SnapshotSink.Write(p)
	if s.unsynced += n; err != nil || s.unsynced < snapshotSyncBytes {
		return n, err
	}
	s.unsynced = 0
	f, err := os.OpenFile(s.path, os.O_WRONLY, 0)
	if err != nil {
		return n, err
	}
	return n, errors.Join(f.Sync(), f.Close())
}

// Close implements raft.SnapshotSink.
func (s *syncingSink) Close() error {
	err := s.SnapshotSink.Close()
	if err == nil {
		s.onFinish()
	}
	return s.removeAfter(err)
}

// Cancel implements raft.SnapshotSink.
func (s *syncingSink) Cancel() error { return s.removeAfter(s.SnapshotSink.Cancel()) }

func (s *syncingSink) removeAfter(err error) error {
	if err != nil {
		removeUnfinished(filepath.Dir(s.path))
	}
	return err
}

// removeUnfinished removes the temporary directory of a snapshot, if it is still there. If that
// fails, the next start removes it.
func removeUnfinished(directory string) {
	_ = os.Truncate(filepath.Join(directory, "state.bin"), 0) // raft may have left it open
	_ = os.RemoveAll(directory)
}

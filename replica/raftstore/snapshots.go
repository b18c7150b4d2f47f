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

// Snapshots wraps raft's snapshot store, and adds guard G13 (unsynced snapshot). Raft syncs a
// snapshot's files and the parent directory, but not the snapshot's own directory. After a power
// loss the state file could therefore be missing, although the log entries that it replaces are
// already deleted. sim/testdata/regressions/snapshot-without-state.json reproduces this.
type Snapshots struct {
	*raft.FileSnapshotStore
	directory string
	// first is listed as a snapshot until there is a real one. It is nil if the replica has no
	// FirstState, and is set to nil once a snapshot exists, to free its memory.
	first atomic.Pointer[FirstState]
	// newest is the highest last index of any snapshot that was begun since the store was opened.
	newest highwater.Mark
	// finished is the highest last index of any complete snapshot, whether it was found at startup
	// or written since.
	finished highwater.Mark
	// durable is set once Durable has returned true.
	durable atomic.Bool
}

// Create implements raft.SnapshotStore. Raft's Create creates both files of the snapshot, so
// syncing the snapshot's directory right afterwards makes their names durable. Create also writes a
// checksum of the metadata.
func (s *Snapshots) Create(
	version raft.SnapshotVersion,
	index, term uint64,
	configuration raft.Configuration,
	configurationIndex uint64,
	transport raft.Transport,
) (raft.SnapshotSink, error) {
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
		Version:            version,
		ID:                 sink.ID(),
		Index:              index,
		Term:               term,
		Configuration:      configuration,
		ConfigurationIndex: configurationIndex,
	}
	// Raft creates the directory readable by everybody, so restrict it before it contains data. The
	// error is ignored, because the node has already warned at startup if it cannot change
	// permissions.
	_ = MakePrivate(directory)
	if err := writeSynced(filepath.Join(directory, metaSumFile), metaSum(&described)); err != nil {
		return nil, errors.Join(fmt.Errorf("write the checksum of the snapshot's description: %w", err), sink.Cancel())
	}
	if err := syncDirectory(directory); err != nil {
		return nil, errors.Join(fmt.Errorf("make the snapshot's files durable: %w", err), sink.Cancel())
	}
	return sink, nil
}

// removeBegun removes the temporary directory that remains when raft fails to create a snapshot. It
// has to search for the directory, because the name ends with a timestamp that only raft knows.
func (s *Snapshots) removeBegun(index, term uint64) {
	entries, _ := os.ReadDir(s.directory) // after an error, the next start removes the directory
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), fmt.Sprintf("%d-%d-", term, index)) && strings.HasSuffix(e.Name(), ".tmp") {
			removeUnfinished(filepath.Join(s.directory, e.Name()))
		}
	}
}

// checkOrder refuses a snapshot that has a higher index but a lower term than the newest snapshot,
// or the reverse. Only a faulty member can cause that. Raft orders snapshots by term, so after a
// restart the replica would load the snapshot with the lower index, and the log entries after it
// would be missing.
func (s *Snapshots) checkOrder(index, term uint64) error {
	newest, newestTerm, err := s.Newest()
	if err == nil && ((index > newest && term < newestTerm) || (index < newest && term > newestTerm)) {
		return fmt.Errorf("a snapshot up to entry %d of term %d contradicts the one up to entry %d of term %d",
			index, term, newest, newestTerm)
	}
	return nil // a damaged snapshot must not prevent a new one
}

// Open implements raft.SnapshotStore. Raft reads the metadata from the disk again, so Open checks
// it again. A snapshot that was damaged since startup is thus neither restored nor sent to a
// follower.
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

// OpenForRestore is a faster variant of Open, for a caller that verifies the state while it reads
// it. Open would first read the whole state an extra time to verify raft's checksum.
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

// List implements raft.SnapshotStore. It fails if any snapshot is damaged. Falling back to an older
// snapshot is not possible, because the log entries after that snapshot are already deleted.
func (s *Snapshots) List() ([]*raft.SnapshotMeta, error) {
	// load this before listing, because a concurrent call may find a new snapshot and clear s.first
	first := s.first.Load()
	list, err := s.FileSnapshotStore.List()
	if err != nil {
		return nil, err
	}
	for _, m := range list {
		directory := filepath.Join(s.directory, m.ID)
		// Raft does not say from which directory it read this metadata, so check that the directory
		// named by the id exists.
		_, err := os.Stat(directory)
		if err := errors.Join(err, misnamed(m.ID, m), checkMetaSum(directory, m)); err != nil {
			return nil, fmt.Errorf("snapshot %s is damaged: %w", m.ID, err)
		}
	}
	if len(list) > 0 {
		s.first.Store(nil)
	} else if first != nil {
		list = append(list, first.meta(0)) // the size can be 0 here, because raft takes it from Open
	}
	return list, nil
}

// OnDisk reports whether there is a snapshot on this disk. A FirstState does not count.
func (s *Snapshots) OnDisk() bool {
	list, err := s.FileSnapshotStore.List()
	return err == nil && len(list) > 0
}

// Durable reports whether there is a snapshot that would survive a power loss. OnDisk can be true
// before that, because raft renames a snapshot before it syncs the directory, and leaves the
// snapshot there if the sync fails.
func (s *Snapshots) Durable() bool {
	if !s.durable.Load() && s.OnDisk() && syncDirectory(s.directory) == nil {
		s.durable.Store(true)
	}
	return s.durable.Load()
}

// openSnapshots opens the snapshot store, and removes snapshots that are unfinished or partly
// removed. It writes to the directory, so it must be called only after all checks for damage have
// passed.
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
	// Create the directory here, because raft would make it readable by everybody.
	if err := os.Mkdir(directory, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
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

// isHalfRemoved reports whether an old snapshot has lost its meta.json. That happens if the node
// stops while raft is removing the snapshot. Raft would keep the remaining files forever, and would
// warn about them repeatedly.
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

// RemoveLarge removes old snapshots that are larger than twice the newest snapshot plus spare
// bytes. Such snapshots were taken before a lot of data was deleted. Raft itself removes old
// snapshots only when there are more than it is configured to retain.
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
			// Rename first, which is atomic. If a crash left the snapshot with only some of its
			// files, it would count as damaged.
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

// NewestDurable is like Newest, but ignores a snapshot that has been renamed and not yet synced,
// and ignores the FirstState.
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

// hasReplaced reports whether a snapshot that covers all entries up to index has been stored.
// Unlike Covers, it still works if an older snapshot has been damaged since startup.
func (s *Snapshots) hasReplaced(index uint64) bool {
	return index <= s.finished.Load() || s.Covers(index)
}

// Begun is the highest last index of a snapshot that was begun since the start, finished or not.
func (s *Snapshots) Begun() uint64 { return s.newest.Load() }

// snapshotSyncBytes is how much of a snapshot is written between two syncs.
const snapshotSyncBytes = 4 << 20

// syncingSink syncs a snapshot piece by piece. Raft alone would sync only at the end, and log
// writes would then have to wait until the disk has written the whole snapshot. syncingSink also
// removes a snapshot that has failed. Raft leaves it behind if the disk is full, so the disk would
// stay full.
type syncingSink struct {
	raft.SnapshotSink
	path     string // of the file that the inner sink writes
	unsynced int    // bytes written since the last sync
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
	// truncate first: raft may have left the file open, and then deleting it would free no space
	_ = os.Truncate(filepath.Join(directory, "state.bin"), 0)
	_ = os.RemoveAll(directory)
}

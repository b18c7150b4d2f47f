package raftstore

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kvorum/kvorum/replica/internal/journal"
)

// Stopped gives read-only access to the directory of a replica that is not running.
type Stopped struct {
	Identity Identity
	// SnapshotIndex and SnapshotTerm identify the last entry of the newest snapshot, which
	// OpenNewestState opens. Both are 0 if there is no snapshot.
	SnapshotIndex, SnapshotTerm uint64

	directory *Directory
	journal   *journal.Journal
}

// CheckStopped checks the directory of a replica for damage, as Open does. first is as in Options;
// only its Index is used. A replica that was closed cleanly needs no journal.
func CheckStopped(path string, shared *Journal, first *FirstState) (*Stopped, error) {
	identity, err := readIdentity(path)
	if err != nil {
		return nil, err
	}
	s := &Stopped{Identity: identity, directory: &Directory{path: path}}
	s.directory.mu.identity = identity
	if !identity.Formed {
		return s, nil
	}
	if err := checkLogFile(filepath.Join(path, logFile), true); err != nil {
		return nil, err
	}
	closedAt, err := readCloseMark(path)
	if err != nil {
		return nil, err
	}
	if identity.Journal != 0 && closedAt == 0 {
		if s.journal, err = shared.load(identity.Journal); err != nil {
			return nil, err
		}
	}
	checked, err := checkLog(s.directory, s.journal, first, &LogSize{step: 1 << 30})
	if checked.snapshotTerm > 0 {
		s.SnapshotIndex, s.SnapshotTerm = checked.snapshot, checked.snapshotTerm
	}
	return s, err
}

// Entries calls each for the log entries from SnapshotIndex on, in order, until it returns false.
func (s *Stopped) Entries(each func(*raft.Log) bool) error {
	if !s.Identity.Formed {
		return nil
	}
	return s.directory.readLog(s.journal, func(log *Log, _ raft.StableStore) error {
		first, err := log.FirstIndex() // the log may start after the last index of the snapshot or FirstState
		for index := max(s.SnapshotIndex, first, 1); err == nil && index <= log.Stored(); index++ {
			var entry raft.Log
			if err = log.GetLog(index, &entry); err == nil && !each(&entry) {
				break
			}
		}
		return err
	})
}

// CheckNothingAfter returns an error if the name of any snapshot directory contains a higher index
// than index. That means that the snapshot was skipped because its metadata is unreadable, and that
// the replica had newer data than could be read.
func (s *Stopped) CheckNothingAfter(index uint64) error {
	// CheckStopped has already read this directory, if it exists
	snapshots, _ := os.ReadDir(filepath.Join(s.directory.path, snapshotDirectory))
	for _, snapshot := range snapshots {
		var term, last uint64
		_, err := fmt.Sscanf(snapshot.Name(), "%d-%d-", &term, &last)
		if err == nil && last > index && !strings.HasSuffix(snapshot.Name(), ".tmp") {
			return fmt.Errorf("snapshot %s cannot be read", snapshot.Name())
		}
	}
	return nil
}

// SnapshotTime is when the newest snapshot was stored, by its name; zero if there is none.
func (s *Stopped) SnapshotTime() time.Time {
	// CheckStopped has already reported any error
	list, _ := listSnapshots(filepath.Join(s.directory.path, snapshotDirectory))
	if len(list) == 0 {
		return time.Time{}
	}
	var term, index, milliseconds int64
	_, _ = fmt.Sscanf(slices.MaxFunc(list, compareSnapshots).ID, "%d-%d-%d", &term, &index, &milliseconds)
	return time.UnixMilli(milliseconds)
}

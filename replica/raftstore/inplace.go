package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// CheckInPlace returns an error if path no longer exists, or no longer names the file that opened
// describes. If opened is nil, it checks only that path exists. Other disk errors are ignored,
// because they may be temporary and writes will notice them anyway.
func CheckInPlace(path string, opened fs.FileInfo) error {
	now, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) ||
		(err == nil && opened != nil && !os.SameFile(now, opened)) {
		return errNotInPlace(path)
	}
	return nil
}

func errNotInPlace(path string) error {
	return fmt.Errorf("%s was truncated, deleted, replaced or unmounted while the node ran: "+
		"put the original back (never an older copy), or %s", path, DamageAdvice)
}

// CheckInPlace returns an error if the store's files were deleted or replaced, so that the next
// start would not find what the store has written. Writes do not reveal this, because they succeed
// on an open file even after it was deleted. The call may block on a hanging disk, but holds no
// lock while it does.
func (s *Store) CheckInPlace() error {
	err := s.file.checkInPlace()
	if err == nil {
		err = CheckInPlace(filepath.Join(filepath.Dir(s.file.path), IdentityFile), nil)
	}
	if err == nil {
		err = s.Snapshots.checkInPlace()
	}
	if err == nil {
		err = s.journal.checkInPlace()
	}
	return err
}

func (j *Journal) checkInPlace() error {
	if now, err := os.Stat(j.path); err == nil && j.opened != nil && now.Size() < j.opened.Size() {
		return errNotInPlace(j.path)
	}
	return CheckInPlace(j.path, j.opened)
}

func (f *raftFile) checkInPlace() error {
	opened := f.opened.Load()
	if opened == nil {
		return nil
	}
	// ignore the result if shrink has replaced the file during the check
	if err := CheckInPlace(f.path, *opened); f.opened.Load() == opened {
		return err
	}
	return nil
}

// noteOpened records which file is currently at f.path, for checkInPlace.
func (f *raftFile) noteOpened() {
	info, _ := os.Stat(f.path) // if Stat fails, checkInPlace detects a missing file, but not a replaced one
	f.opened.Store(&info)
}

func (s *Snapshots) checkInPlace() error {
	if s.finished.Load() == 0 || s.first.Load() != nil {
		return nil
	}
	entries, err := os.ReadDir(s.directory)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(entries) == 0) {
		return errNotInPlace(s.directory)
	}
	return nil
}

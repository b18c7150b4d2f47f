package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// CheckInPlace returns an error if path is gone, or is another file than the one that was opened.
// opened may be nil. Other errors of the disk do not count: they may pass, and writes notice them.
func CheckInPlace(path string, opened fs.FileInfo) error {
	now, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || err == nil && opened != nil && !os.SameFile(now, opened) {
		return errNotInPlace(path)
	}
	return nil
}

func errNotInPlace(path string) error {
	return fmt.Errorf("%s was truncated, deleted, replaced or unmounted while the node ran: put the original back (never an older copy), or %s", path, DamageAdvice)
}

// CheckInPlace returns an error if the next start would not find what the store has written. Writes
// to an open file succeed even after it was deleted. It may hang with the disk, but holds no lock
// meanwhile.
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
	if err := CheckInPlace(f.path, *opened); f.opened.Load() == opened { // else shrink came between
		return err
	}
	return nil
}

// noteOpened remembers which file has the name now.
func (f *raftFile) noteOpened() {
	info, _ := os.Stat(f.path) // without it, only a missing file is noticed
	f.opened.Store(&info)
}

func (s *Snapshots) checkInPlace() error {
	if s.finished.Load() == 0 || s.first.Load() != nil {
		return nil
	}
	entries, err := os.ReadDir(s.directory)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0 {
		return errNotInPlace(s.directory)
	}
	return nil
}

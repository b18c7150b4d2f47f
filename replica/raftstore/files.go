package raftstore

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// MakeDirectory makes the directory, and those above it that do not exist, durably: a new name
// survives a power cut only if the directory that it is in was synced.
func MakeDirectory(path string) error {
	path, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	highest := path // the highest directory whose name may not be durable
	for at := filepath.Dir(path); at != filepath.Dir(at); at = filepath.Dir(at) {
		if _, err := os.Stat(at); err == nil {
			break
		}
		highest = at
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	for at := path; ; at = filepath.Dir(at) {
		// Also if the directory was there: an earlier start may have crashed before this sync. A
		// parent without read permission was made by somebody else.
		if err := syncDirectory(filepath.Dir(at)); err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
		if at == highest || at == filepath.Dir(at) {
			return nil
		}
	}
}

// ReplaceFile is atomic and durable: after a crash the file has the old content or the new. Unlike
// internal/atomicfile it has one name for the temporary file, so that crashes never leave many.
func ReplaceFile(path string, content []byte) error { return replaceFile(path, writerOf(content)) }

func writerOf(content []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}
}

func replaceFile(path string, write func(io.Writer) error) error {
	temporary := path + ".tmp"
	if err := createSynced(temporary, write); err != nil {
		return err
	}
	if err := os.Rename(temporary, path); err != nil {
		return err
	}
	return syncDirectory(filepath.Dir(path))
}

func writeSynced(path string, content []byte) error { return createSynced(path, writerOf(content)) }

func createSynced(path string, write func(io.Writer) error) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = write(f)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func syncDirectory(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

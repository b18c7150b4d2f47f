package raftstore

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// MakeDirectory durably creates a directory and any missing parents. It syncs the parent of each
// new directory, because a new name survives a power loss only if the directory that contains it
// was synced.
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
		// Sync even if the directory already existed, because an earlier start may have crashed
		// before this sync. Ignore a parent that we may not read, since we cannot have created it.
		if err := syncDirectory(filepath.Dir(at)); err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
		if at == highest || at == filepath.Dir(at) {
			return nil
		}
	}
}

// ReplaceFile replaces a file atomically and durably: after a crash, the file has either the old or
// the new content. Unlike internal/atomicfile, it always uses the same name for the temporary file,
// so that repeated crashes do not accumulate temporary files.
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

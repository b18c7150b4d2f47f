// Package atomicfile replaces files atomically: a reader finds either the old content or the new
// content, even after a crash or a power cut. It does not use google/renameio, which does not
// compile for Windows.
package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
)

// ErrNotDurable is wrapped by the error of a write that has replaced the file, but may be lost in a
// power cut.
var ErrNotDurable = errors.New("the file is written, but a power cut may undo that")

// Write creates or replaces the file, with exactly the given permissions (umask does not apply). If
// it returns nil, the new content survives a power cut, except on Windows. After an error the file
// still has its old content, unless the error wraps ErrNotDurable. Concurrent calls for one file
// are safe; the last call wins.
func Write(path string, content []byte, permissions fs.FileMode) error {
	return WriteFrom(path, permissions, func(file io.Writer) error {
		_, err := file.Write(content)
		return err
	})
}

// WriteFrom is like Write, but calls write to produce the content. If write returns an error, the
// file keeps its old content.
func WriteFrom(path string, permissions fs.FileMode, write func(file io.Writer) error) error {
	directory := filepath.Dir(path)
	f, err := os.CreateTemp(directory, filepath.Base(path)+".*.tmp") // IsTemporary knows this pattern
	if err != nil {
		return err
	}
	err = write(f)
	if err == nil {
		err = f.Chmod(permissions)
	}
	if err == nil {
		err = f.Sync() // sync before the rename, or a power cut could leave an empty file under the final name
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	if err := syncDirectory(directory); err != nil {
		return fmt.Errorf("%w: %w", ErrNotDurable, err)
	}
	return nil
}

// IsTemporary reports whether name, without a directory, is what a Write of path leaves behind if
// the program is killed during it. Such a file can be deleted.
func IsTemporary(name, path string) bool {
	random, found := strings.CutPrefix(name, filepath.Base(path)+".")
	random, ended := strings.CutSuffix(random, ".tmp")
	return found && ended && random != "" && strings.Trim(random, "0123456789") == ""
}

// syncDirectory makes a rename in the directory durable. Windows refuses to sync a directory, so
// there a power cut may bring back the old content.
func syncDirectory(path string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

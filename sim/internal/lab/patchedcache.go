package lab

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// keptPatched is the number of patched programs that are kept in compiled form. Each takes a few
// hundred megabytes, and usually one bug is examined at a time.
const keptPatched = 4

// patchedCache creates the cache directory of a program and deletes those that have not been used
// for the longest time. No process deletes a directory before the returned file is closed.
func patchedCache(folder, hash string) (*os.File, error) {
	own := filepath.Join(folder, hash)
	if err := os.MkdirAll(own, 0o755); err != nil {
		return nil, fmt.Errorf("cache of patched programs: %w", err)
	}
	directory, err := os.Open(own)
	if err != nil {
		return nil, fmt.Errorf("cache of patched programs: %w", err)
	}
	if err := errors.Join(syscall.Flock(int(directory.Fd()), syscall.LOCK_SH), os.Chtimes(own, time.Time{}, time.Now()), forget(folder, keptPatched)); err != nil {
		return nil, fmt.Errorf("cache of patched programs: %w", errors.Join(err, directory.Close()))
	}
	return directory, nil
}

func removeUnlessUsed(path string) error {
	directory, err := os.Open(path)
	if err != nil {
		return nil // another kvsim has deleted it
	}
	defer directory.Close()
	if syscall.Flock(int(directory.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		return nil
	}
	return os.RemoveAll(path)
}

// forget deletes all but the newest entries of a folder.
func forget(folder string, kept int) error {
	list, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	used := make(map[string]time.Time, len(list))
	for _, e := range list {
		info, err := e.Info()
		switch {
		case errors.Is(err, fs.ErrNotExist): // another kvsim has deleted it
		case err != nil:
			return err
		default:
			used[e.Name()] = info.ModTime()
		}
	}
	slices.SortFunc(list, func(a, b os.DirEntry) int { return used[b.Name()].Compare(used[a.Name()]) })
	for _, e := range list[min(kept, len(list)):] {
		if err := removeUnlessUsed(filepath.Join(folder, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

package raftstore

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
)

// notForOthers are the permissions of the group and of all other users.
const notForOthers = 0o077

// MakePrivate removes all group and other permissions from a directory and everything in it. A
// directory that was created by mkdir or by a container engine usually has such permissions.
// Symbolic links are not followed, so nothing outside the directory changes. MakePrivate continues
// after an error, and the returned error names all files that other users can still access.
func MakePrivate(directory string) error {
	root, err := os.OpenRoot(directory)
	if err != nil {
		return err
	}
	var errs []error
	err = fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			// Skip a file that was just deleted, and a directory of another user, such as
			// lost+found, which contains no kvorum files.
			if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
				return nil
			}
			return err
		}
		if entry.IsDir() || entry.Type().IsRegular() {
			errs = append(errs, closeToOthers(root, name, entry))
		}
		return nil
	})
	return errors.Join(append(errs, err, root.Close())...)
}

func closeToOthers(root *os.Root, name string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || info.Mode()&notForOthers == 0 {
		return err
	}
	// Change the mode through the open file. Changing it by name would either follow symbolic
	// links, or need a system call that older container engines forbid.
	f, err := root.Open(name)
	if err == nil {
		err = errors.Join(f.Chmod(info.Mode()&^notForOthers), f.Close())
	}
	if err != nil {
		return fmt.Errorf("mode %v of %s: %w", info.Mode().Perm(), name, err)
	}
	return nil
}

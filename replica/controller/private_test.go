package controller

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memnet"
)

// othersMay lists what in the folder, and whether the folder itself, gives any permission to the
// group or to other users.
func othersMay(t *testing.T, folder string) (open []string) {
	t.Helper()
	must(t, filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Type()&fs.ModeSymlink != 0 {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.Mode()&0o077 != 0 {
			open = append(open, info.Mode().String()+" "+path)
		}
		return err
	}))
	return open
}

// openToOthers gives everybody access to the folder and all in it, as earlier versions and a folder
// made by mkdir did.
func openToOthers(t *testing.T, folder string) {
	t.Helper()
	must(t, filepath.WalkDir(folder, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.Chmod(path, 0o777)
		}
		return os.Chmod(path, 0o666)
	}))
}

// TestFolderIsPrivate: whatever the modes were before, and whatever is written later, only the
// owner has access.
func TestFolderIsPrivate(t *testing.T) { memnet.Test(t, testFolderIsPrivate) }

func testFolderIsPrivate(t *testing.T) {
	s := newUnstartedShard(t, 1)
	folder := s.folders[0]
	must(t, os.MkdirAll(folder, 0o755))
	must(t, os.Chmod(folder, 0o755))
	snapshot := func() {
		c := s.nodes[s.leader()]
		s.mustPut("k", "secret")
		if _, err := c.Snapshot(context.Background()); err != nil {
			t.Fatal(err)
		}
		if open := othersMay(t, folder); len(open) > 0 {
			t.Errorf("others may use %q", open)
		}
	}
	s.start(0)
	snapshot()
	s.stop(0)
	openToOthers(t, folder)
	s.start(0)
	snapshot()
}

package raftstore

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/kvorum/kvorum/internal/testkit/memdir"
)

// TestMakePrivateFollowsNoLinks: what a symbolic link names is not the folder's.
func TestMakePrivateFollowsNoLinks(t *testing.T) {
	folder, outside := memdir.New(t), filepath.Join(memdir.New(t), "file")
	must(t, os.WriteFile(outside, []byte("of somebody else"), 0o600))
	must(t, os.Chmod(outside, 0o644))
	must(t, os.Symlink(outside, filepath.Join(folder, "link")))
	must(t, os.Symlink(filepath.Dir(outside), filepath.Join(folder, "folder")))
	must(t, os.WriteFile(filepath.Join(folder, "ours"), nil, 0o600))
	must(t, os.Chmod(filepath.Join(folder, "ours"), 0o644))
	must(t, MakePrivate(folder))
	for path, want := range map[string]fs.FileMode{filepath.Join(folder, "ours"): 0o600, outside: 0o644} {
		info, err := os.Stat(path)
		must(t, err)
		if info.Mode().Perm() != want {
			t.Errorf("%s has mode %v, want %v", path, info.Mode(), want)
		}
	}
}
